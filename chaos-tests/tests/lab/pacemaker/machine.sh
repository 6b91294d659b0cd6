# Gives a machine its own host name and system directories, and replaces apt-get and systemctl.
# $0: the machine's name. $1: the source tree. $2: the program under test. It runs in the lab's directory.

root=$PWD/$0
hostname "$0"
mount -t cgroup2 cgroup2 /sys/fs/cgroup
for directory in /etc /usr/libexec /var/lib; do
    mkdir -p "$root$directory" "$root/work$directory"
    mount -t overlay -o "lowerdir=$directory,upperdir=$root$directory,workdir=$root/work$directory" machine $directory
done
install -D "$1/node/samples/twinrail-ocf" /usr/libexec/twinrail/ocf
mkdir -p "$root/usr/local/bin"
touch "$root/usr/local/bin/twinrail"
mount --bind "$2" "$root/usr/local/bin/twinrail"
cp "$1"/node/samples/twinrail-{director,server}.service "$root"
for directory in /usr/local/bin /var/log /srv /mnt /run; do
    mkdir -p "$root$directory"
    mount --rbind "$root$directory" $directory
done
install -d -o postgres /run/postgresql /var/log/postgresql
mkdir -p /run/lock/lvm /run/resource-agents
# The janitor finds a server's loop devices by this file.
ln -sf var/lib/twinrail-server/machine-id "$root/machine-id"

# Fails unless the packages are installed.
cat > /usr/local/bin/apt-get <<'END'
#!/bin/sh
shift 2
dpkg --status "$@" > /dev/null
END

# Runs the commands of Twinrail's units. Like the agent's unit, it withholds the capability to load modules.
cat > /usr/local/bin/systemctl <<'END'
#!/bin/bash -e
unit=$HOSTNAME/${!#}
case $* in
    'disable --now postgresql') exit ;;
    'show --property=ExecStart twinrail-'*) exec sed -n 's/^ExecStart=//p' "$unit.service" ;;
    'restart twinrail-server')
        kill "$(cat "$unit.pid")"
        timeout 60 tail --pid="$(cat "$unit.pid")" --follow /dev/null
        ;;
    'enable --now twinrail-'*) ;;
    *) exit 1 ;;
esac
setsid setpriv --bounding-set=-sys_module $(sed -n 's/^ExecStart=//p' "$unit.service") &>> "$HOSTNAME.log" &
echo $! > "$unit.pid"
END
chmod +x /usr/local/bin/{apt-get,systemctl}
exec sleep infinity
