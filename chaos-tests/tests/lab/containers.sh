# Runs cnitool and Podman on a lab server. Their state stays in this script's mount namespace.
mkdir -p plugins net.d root
ln -s "$TWINRAIL" plugins/twinrail
for directory in /run /var/lib /dev/shm; do
    mount -t tmpfs none $directory
done
cat > net.d/shop.conflist <<END
{ "cniVersion": "1.0.0", "name": "shop", "plugins": [{ "type": "twinrail", "vnic": "shop/www" }] }
END
probe='busybox ip address show eth0 | busybox grep 10.70.0.20/24 && busybox ping -c1 -w10 10.70.0.1'

export CNI_PATH="$PWD/plugins" NETCONFPATH="$PWD/net.d"
ip netns add demo
"$TOOLS/cnitool" add shop /run/netns/demo
"$TOOLS/cnitool" check shop /run/netns/demo
ip netns exec demo sh -c "$probe"
"$TOOLS/cnitool" del shop /run/netns/demo

export CONTAINERS_CONF="$PWD/containers.conf"
cat > containers.conf <<END
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
# crun does not support hosts with both cgroup versions.
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
[network]
network_backend = "cni"
cni_plugin_dirs = ["$CNI_PATH", "/usr/lib/cni"]
network_config_dir = "$NETCONFPATH"
END
cp --parents --dereference /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') root
for _ in first second; do
    podman --storage-driver vfs run --rm --cgroups no-conmon --cap-add NET_RAW --network shop \
        --rootfs "$PWD/root" /bin/busybox sh -c "$probe"
done
