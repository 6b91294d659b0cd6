# A setup that is refused, or that fails halfway, leaves the machine's network as it was.
apt-get install -qq ./twinrail_*.deb ./twinrail-director_*.deb > /dev/null
refused() {
    local before
    before=$(ip -brief -4 address; ls /sys/class/net)
    if twinrail director init --cluster dc1 --name d1 --rail-a 10.71.1.1 --rail-b 10.72.1.1 --beside-server s1 \
        --server-rail-a railA=10.71.1.101/24 --server-rail-b railB=10.72.1.101/24 "${@:2}" &> refused.out; then exit 1; fi
    cat refused.out >&2
    grep "$1" refused.out
    test "$before" = "$(ip -brief -4 address; ls /sys/class/net)"
    test -z "$(ip netns list)"
}
ip address add 192.0.2.5/24 dev lan0
refused 'lan0 has the address 192.0.2.5/24' --port lan0 --yes
ip address flush dev lan0
refused 'add --yes' --port lan0
refused 'cannot write to /etc/store' --port lan0 --yes --data-dir /etc/store
