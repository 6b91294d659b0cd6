#!/bin/sh
# The lab's application `postgresql`. The lab inserts the directory of the programs.
#
# The lab's servers share one kernel, so PostgreSQL would find another server's instance through its lock file and its
# shared memory. Real servers cannot do that, so each start removes the file and gets a new IPC namespace.
set -eu
server=${TWINRAIL_MOUNTS%/mnt/*}
data=$TWINRAIL_MOUNTS/data/main
pid_file=$server/disks/$TWINRAIL_PROFILE.pid
pid=$(cat "$pid_file" 2> /dev/null) || pid=none

is_running() {
    [ "/proc/$pid/ns/net" -ef /proc/self/ns/net ]
}

case $1 in
start)
    if is_running; then exit 0; fi
    rm -f "$data/postmaster.pid"
    setsid unshare --ipc setpriv --reuid=postgres --regid=postgres --clear-groups \
        PROGRAMS/postgres -D "$data" -h "${TWINRAIL_ADDRESSES%% *}" >> "$server-postgresql.log" 2>&1 &
    echo $! > "$pid_file"
    ;;
stop)
    if is_running; then kill -INT "$pid" || true; fi
    while is_running; do sleep 0.1; done
    rm -f "$pid_file"
    ;;
esac
