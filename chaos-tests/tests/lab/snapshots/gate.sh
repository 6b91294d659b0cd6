# Runs the driver that its arguments name. While its directory has the file `before-VERB` or `after-VERB`, a call of that
# verb waits there, and `waiting` has its process ID. `times` gets the verb and the driver's milliseconds.
gate=$(dirname "$0")
request=$(cat)
verb=${request#*\"verb\":\"}
verb=${verb%%\"*}

pass() {
    [ -e "$gate/$1-$verb" ] || return 0
    echo $$ > "$gate/next" && mv "$gate/next" "$gate/waiting"
    while [ -e "$gate/$1-$verb" ]; do sleep 0.02; done
}

pass before
start=$(date +%s%3N)
answer=$(echo "$request" | "$@")
status=$?
echo "$verb $(($(date +%s%3N) - start))" >> "$gate/times"
pass after
echo "$answer"
exit $status
