# A service that writes a file only as it stops, and slowly. It starts after db1.
cat > /usr/local/bin/closer <<'END'
#!/bin/sh -e
if [ "$1" = stop ] && mountpoint -q "$TWINRAIL_MOUNTS/data"; then
    sleep 2
    head -c 4194304 /dev/urandom > "$TWINRAIL_MOUNTS/data/last"
    sha256sum < "$TWINRAIL_MOUNTS/data/last" > /share/last.sum
fi
END
chmod +x /usr/local/bin/closer
mkdir -p /etc/twinrail/applications.d
printf '[[applications]]\nname = "closer"\nscript = "/usr/local/bin/closer"\n' > /etc/twinrail/applications.d/closer.toml

# The second hook that runs fails.
cat > /etc/twinrail/before-reboot <<END
#!/bin/sh
echo m$N >> /share/hooks
[ "\$(wc -l < /share/hooks)" != 2 ]
END
chmod +x /etc/twinrail/before-reboot
