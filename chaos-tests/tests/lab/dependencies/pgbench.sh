#!/bin/sh
# The application `pgbench`. The test inserts the directory of the programs and the database's address.
#
# pgbench runs the statements in the profile's file, and exits at the first error or when its connection ends.
# The agent ends it through its control group, so `stop` has nothing to do.
set -eu
files=$(dirname "$0")/$TWINRAIL_PROFILE
timeouts='connect_timeout=2 tcp_user_timeout=3000 keepalives_idle=2 keepalives_interval=1'

if [ "$1" = start ]; then
    echo start >> "$files.starts"
    # The agent monitors only a script that has left a process, and pgbench may exit before the agent looks.
    setsid sh -c 'sleep 0.5; exec "$0" "$@"' PROGRAMS/pgbench --no-vacuum --rate 5 --time 86400 --file "$files.sql" \
        "host=DATABASE user=postgres application_name=$TWINRAIL_PROFILE $timeouts" >> "$files.log" 2>&1 &
fi
