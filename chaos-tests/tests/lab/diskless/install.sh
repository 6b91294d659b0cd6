#!/bin/sh
# `install.sh PROGRAM LUN`: installs Debian with twinrail-diskless into ./system, and copies it to the LUN's file.
# The system gives the lab's LAN a shell, and appends synced lines to /var/written.
set -eu
source=$(realpath "$(dirname "$0")/../../../..")

DPKG_DEB_COMPRESSOR_TYPE=none "$source/node/debian/build" "$1" packages
dpkg --extract packages/twinrail-boot-image_*.deb builder
mkdir system
tar --extract --file "$("$source/chaos-tests/scripts/diskless-root")" --directory system
cp packages/twinrail-diskless_*.deb system/tmp/package.deb
chroot system dpkg --install /tmp/package.deb
cp packages/twinrail_*.deb system/var/cache/twinrail.deb

cd system/etc/systemd/system
cat > shell.socket << 'END'
[Socket]
ListenStream=2323
Accept=yes
END
cat > shell@.service << 'END'
[Service]
ExecStart=-/bin/sh -e
StandardInput=socket
END
cat > writer.service << 'END'
[Service]
ExecStart=/usr/local/bin/writer
# It reaches the disk only in an orderly shutdown.
ExecStop=/bin/sh -c 'echo stop >> /var/stops'
END
cd -
cat > system/usr/local/bin/writer << 'END'
#!/bin/sh -e
read -r boot < /proc/sys/kernel/random/boot_id
while :; do
    echo "$boot $((line += 1))" >> /var/written
    sync /var/written
    echo "$boot $line" > /run/synced.new
    mv /run/synced.new /run/synced
    sleep 0.2
done
END
chmod +x system/usr/local/bin/writer
chroot system systemctl add-wants multi-user.target shell.socket writer.service
mkfs.ext4 -q -F -d system "$2"
