# Runs before each block of docs/getting-started.md, in a new mount namespace, and replaces what the lab lacks.
# All machines share one working directory, which replaces copying the token files.
#
# MACHINE: the machine's name. SRC: the source tree. BINARY: the program under test. TIMING: the lab's [timing] keys.

root=$PWD/$MACHINE
N=${MACHINE#d}
PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset "${!TWINRAIL_@}"

# The mounts below may hide the source tree.
cp -r "$SRC/node/samples" .
touch twinrail
mount -n --bind "$BINARY" twinrail

# Each machine has its own system directories, so the page's paths work unchanged and the host is not modified.
for directory in /usr/local/bin /var/lib /var/backups /srv /run /etc; do
    mkdir -p "$root$directory"
    mount -n --bind "$root$directory" $directory
done
# The janitor finds a server's loop devices by this file.
ln -sf var/lib/twinrail-server/machine-id "$root/machine-id"

apt-get() {
    ln -s "$PWD/twinrail" /usr/local/bin/
}

# Runs the unit's command. The first director then gets timeouts for a busy machine.
cat > /usr/local/bin/systemctl <<'END'
#!/bin/bash -e
command=$(sed -n 's/^ExecStart=//p' "samples/$3.service")
[ "$1 $2" = "enable --now" ] || exec echo "$command"
setsid --fork $command &> "$MACHINE.log"
options=$(sed -E 's/(.*)_ms = (.*)/\1 = \2ms/; s/_/-/g; s/(.*) = /--\1=/' <<< "$TIMING")
while [ "$MACHINE" = d1 ] && ! twinrail cluster update $options; do sleep 0.1; done
END
chmod +x /usr/local/bin/systemctl

set -x
