# Runs before each block of docs/getting-started.md, in a new mount namespace, and replaces what the lab lacks.
# All machines share one working directory, which replaces copying the token files.
#
# MACHINE: the machine's name. SRC: the source tree. BINARY: the program under test. TIMING: the lab's [timing] keys.

root=$PWD/$MACHINE
N=${MACHINE#d}
PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset "${!TWINRAIL_@}"

# The mounts below may hide the source tree.
mkdir -p node target/release "$root/etc/systemd/system"
cp -r "$SRC/node/samples" node/
cp "$SRC/debian-packages.txt" .
touch twinrail
mount -n --bind "$BINARY" twinrail

# Each machine has its own system directories, so the page's paths work unchanged and the host is not modified.
for directory in /usr/local/bin /var/lib /srv /run /etc; do
    mkdir -p "$root$directory"
    mount -n --bind "$root$directory" $directory
done
# The janitor finds a server's loop devices by this file.
ln -sf var/lib/twinrail-server/machine-id "$root/machine-id"

# The packages must be among those that the program under test was built with.
apt-get() {
    [ "$1 $2" = "install --yes" ]
    for package in "${@:3}"; do
        grep -q "^$package " debian-packages.txt
    done
}

cargo() {
    [ "$*" = "build --release --locked -p twinrail" ]
    printf '#!/bin/sh\nexec %s/twinrail "$@"\n' "$PWD" > target/release/twinrail
}

# Runs the installed unit's command, whose last argument is the configuration file, with timeouts for a busy machine.
systemctl() {
    [ "$1 $2" = "enable --now" ]
    command=$(sed -n 's/^ExecStart=//p' "/etc/systemd/system/$3.service")
    printf '[timing]\n%s' "$TIMING" >> "${command##* }"
    setsid --fork $command &> "$MACHINE.log"
}

set -x
