# The script `build` defines `stage` and `twinrail_version`. The scriptlets do what those in ../debian do.
# None may fail: rpm would keep that package, but still erase the program that it needs.
%global __os_install_post %{nil}
%global _build_id_links none

Name: twinrail
Version: %{twinrail_version}
Release: 1
Summary: Clustered I/O director: program and manual
License: Apache-2.0

%description
Twinrail gives servers virtual NICs and storage adapters over two redundant
links. This package has the command-line client and the web UI.

%package director
Summary: Clustered I/O director: director service
Requires: twinrail = %{version}-%{release}, iproute, iproute-tc, iputils

%description director
Set it up with "twinrail director init" or "twinrail director join".
Installing or upgrading this package never restarts the director.

%package server
Summary: Clustered I/O director: server agent
Requires: twinrail = %{version}-%{release}, diffutils, iproute, iproute-tc, iputils, util-linux
Recommends: e2fsprogs

%description server
Set it up with "twinrail server join". Upgrading this package restarts the
agent, which keeps the interfaces and disks.

%install
cp -a %{stage}/tree/. %{buildroot}

%posttrans
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart twinrail-web.service || :
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now twinrail-web.service || :
fi

%posttrans director
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    /usr/lib/systemd/systemd-sysctl --prefix=/net/ipv4/neigh/default --prefix=/net/ipv6/neigh/default
    if systemctl is-active --quiet twinrail-director; then
        echo "The director was not restarted. When all directors have this version, run: twinrail cluster upgrade"
    fi
fi

%preun director
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now twinrail-director.service twinrail-namespace.service || :
fi

%posttrans server
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    for daemon in libvirtd virtqemud; do
        systemctl is-active --quiet $daemon && systemctl reload $daemon
    done
    systemctl try-restart twinrail-server.service || :
fi

# Naming twinrail-devices waits until the disks are flushed, which needs the program.
%preun server
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable twinrail-server.service twinrail-wait.service
    systemctl stop twinrail-server.service twinrail-devices.service || :
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%files -f %{stage}/twinrail.files

%files director -f %{stage}/twinrail-director.files

%files server -f %{stage}/twinrail-server.files
