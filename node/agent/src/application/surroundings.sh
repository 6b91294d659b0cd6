# Runs in a new mount namespace, and gives a program what the drop-in gives a unit: see surroundings.rs.
# Arguments: mount_dir, the profile's name, a replacement for the resolver's configuration and its place, the name
# of the original, the program.
set -e
# The status of a program that cannot be run.
trap 'exit 126' EXIT
cd "$1/$2"
mount -n -t tmpfs -o mode=755 twinrail "$1"
mkdir "$1/self"

# A new sysfs shows the devices of this network namespace. The old one has the control groups.
mount -n -t sysfs sysfs "$1/self"
mount -n --bind "$1/self/class/net" /sys/class/net
mount -n --bind "$1/self/devices/virtual/net" /sys/devices/virtual/net
umount -n "$1/self"

mount -n --no-canonicalize --rbind . "$1/self"
for name in "$2" "$5"; do
    [ -e "$1/$name" ] || ln -s self "$1/$name"
done
mount -n -o remount,ro "$1"
[ -z "$3" ] || mount -n --bind "$3" "$4"
cd /
shift 5
trap - EXIT
exec "$@"
