#!/bin/sh
# The lab's application `web`: BusyBox httpd serves the profile's mount `data` on its first address.
# Each start appends the server's name to the page `starts` on that disk. The files `fail-start` and `fail-stop` in the
# server's directory make that step fail, and `hold-start` and `hold-stop` delay it until they are removed.
# With `fail-after-start`, the start fails and leaves httpd running. With `exit-after-start`, it succeeds, but its
# only process exits after half a second. With `leave-worker`, it adds a process that the stop misses.
set -eu
server=${TWINRAIL_MOUNTS%/mnt/*}
data=$TWINRAIL_MOUNTS/data
pid_file=$server/disks/$TWINRAIL_PROFILE.pid

if [ -e "$server/fail-$1" ]; then
    echo "httpd refuses to $1" >&2
    exit 1
fi
while [ -e "$server/hold-$1" ]; do sleep 0.05; done

case $1 in
start)
    if [ -e "$pid_file" ]; then exit 0; fi
    if [ -e "$server/exit-after-start" ]; then
        (sleep 0.5; echo "httpd gives up") &
        exit 0
    fi
    if [ -e "$server/leave-worker" ]; then
        (trap '' TERM; exec flock "$server/worker" sleep 600) &
    fi
    basename "$server" >> "$data/starts"
    sync "$data/starts"
    busybox httpd -f -p "${TWINRAIL_ADDRESSES%% *}:80" -h "$data" &
    echo $! > "$pid_file"
    [ ! -e "$server/fail-after-start" ]
    ;;
stop)
    if [ ! -e "$pid_file" ]; then exit 0; fi
    pid=$(cat "$pid_file")
    rm "$pid_file"
    # If httpd has died, its ID may now belong to a process outside this server.
    if [ "/proc/$pid/ns/net" -ef /proc/self/ns/net ]; then kill "$pid"; fi
    ;;
esac
