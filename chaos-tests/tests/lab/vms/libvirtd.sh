# Runs libvirtd for the server $1 with the rail address $2, without touching the host's files. $0 is the lab's directory.
hostname "$1"
for directory in /etc/libvirt /var/lib/libvirt /var/log/libvirt /var/cache/libvirt; do
    mount -t tmpfs -o mode=755 libvirt $directory
done
mkdir -p "$0/$1/libvirt" /run/libvirt
mount --bind "$0/$1/libvirt" /run/libvirt
cat > /etc/libvirt/libvirtd.conf << END
host_uuid = "$(cat /proc/sys/kernel/random/uuid)"
auth_unix_rw = "none"
keepalive_interval = 1
END
cat > /etc/libvirt/qemu.conf << END
migration_host = "$2"
stdio_handler = "file"
cgroup_controllers = []
security_driver = "none"
namespaces = []
max_core = 0
END
exec libvirtd
