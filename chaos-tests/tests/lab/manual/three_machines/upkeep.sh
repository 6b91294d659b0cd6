# The manual's commands for the namespace, and the commands that must enter it.
ip link delete rail-b-server
ip -netns twinrail-director link delete rail-b-director
(twinrail doctor || true) | tee /dev/stderr | grep 'rail-b-director, rail-b-server missing'
systemctl reload twinrail-namespace
twinrail director drain d2
systemctl restart twinrail-namespace
until twinrail director resume d2; do sleep 1; done
twinrail doctor >&2
twinrail director ports d2 | grep 'lan0 .* up'
test "$(systemctl show -P Slice twinrail-director)" = twinrail.slice
echo 'a passphrase for the test' > passphrase
twinrail cluster backup backup.json --config /etc/twinrail/director.toml --passphrase-file passphrase
twinrail support-bundle bundle.tar.gz
tar -xOf bundle.tar.gz --wildcards '*/director-addresses.txt' | grep rail-a-director
