#!/bin/sh
# `pgbench.sh DEVICE DIRECTORY PROGRAMS`: runs pgbench on a new database until DIRECTORY.stop exists, and
# then checks what is on the device.
set -eu
device=$1 directory=$2 programs=$3

as_postgres() {
    program=$1
    shift
    runuser -u postgres -- env PGHOST=127.0.0.1 "$programs/$program" "$@"
}

start() {
    as_postgres pg_ctl --pgdata="$directory/main" --log="$directory/main/log" --options='-c unix_socket_directories=' start
}

stop() {
    as_postgres pg_ctl --pgdata="$directory/main" stop
    umount "$directory"
}

cd /
mkfs.ext4 -qF "$device"
mount --mkdir "$device" "$directory"
install -d -o postgres "$directory/main"
as_postgres initdb --data-checksums --no-sync "$directory/main"
start
as_postgres pgbench --initialize --quiet
echo "pgbench begins"
until [ -e "$directory.stop" ]; do
    as_postgres pgbench --client=4 --time=2 --no-vacuum >> "$directory.report"
done
stop

e2fsck -fn "$device"
mount "$device" "$directory"
as_postgres pg_checksums --check "$directory/main"
start
committed=$(awk '/actually processed/ { sum += $NF } END { print sum }' "$directory.report")
stored=$(as_postgres psql --no-align --tuples-only --command='
    SELECT count(*) FROM pgbench_history HAVING sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts)')
stop
echo "pgbench committed $committed transactions, and the database has $stored"
[ "$committed" = "$stored" ]
