# Holds one part of a freeze until its standard input ends or its time is over, so that no failure of the agent
# leaves anything frozen: see freeze.rs.
# Arguments: the seconds, a mount point or nothing, the argument that freezes, the one that thaws, the command.
# The status is 0 only if the part stayed frozen until the input ended.
trap '' PIPE HUP INT TERM
seconds=$1 mount_point=$2 freeze=$3 thaw=$4
shift 4

# As the working directory, the file system can be thawed even after a lazy unmount.
if [ -n "$mount_point" ]; then
    cd -- "$mount_point" && mountpoint --quiet . || { echo "it is not mounted" >&2; exit 1; }
fi

exec 3<&0 </dev/null
timeout --signal=KILL "$seconds" cat <&3 >/dev/null 2>&1 &
timer=$!
if ! "$@" "$freeze" >&2; then
    # A hook may have done half of its work. A file system may have been frozen by another program.
    [ -n "$mount_point" ] || "$@" "$thaw" >&2
    exit 1
fi
echo frozen
wait "$timer" 2>/dev/null
in_time=$?
"$@" "$thaw" >&2 || exit 4
[ "$in_time" = 0 ] || exit 3
