#!/bin/busybox sh
# The first process of the lab's virtual machine, and the script of its DHCP client.
export PATH=/bin
case "${1:-}" in
bound) exec ip address add "$ip/$mask" dev eth0 ;;
deconfig | leasefail | nak) exit ;;
esac

/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
for module in /modules/*; do insmod "$module"; done
ip link set eth0 up
udhcpc -q -t 100 -T 1 -s /init
/workload &
# The only input device that ever has an event is the power button.
for input in /dev/input/event*; do head -c 24 "$input" > /dev/null && poweroff -f & done
wait
