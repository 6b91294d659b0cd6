#!/bin/sh
# A fake virsh for the domain vm1. The file `state` in the working directory holds the domain's state. The other files
# are flags; `image` is a managed-save image.
set -eu
[ ! -e unreachable ] || exit 1
state=$(cat state)
is_active() { [ ! -e undefined ] && [ "${state#shut off}" = "$state" ]; }

case "$*" in
"list --name") ! is_active || echo vm1 ;;
"list --name --all --with-managed-save") [ ! -e image ] || echo vm1 ;;
"list --name --all --autostart") [ ! -e autostart ] || echo vm1 ;;
"list "*) exit 1 ;;
*) [ ! -e undefined ] || exit 1 ;;
esac

case "$*" in
"list "*) ;;
"domstate vm1") echo "${state% (*}" ;;
"domstate --reason vm1") echo "$state" ;;
"start vm1" | "start --force-boot vm1")
    ! is_active || exit 1
    if [ -e image ] && [ "$2" = vm1 ]; then echo "running (restored)"; else echo "running (booted)"; fi > state
    rm -f image
    ;;
"shutdown vm1") echo "shut off (shutdown)" > state ;;
"destroy vm1") is_active && [ ! -e unkillable ] && echo "shut off (destroyed)" > state ;;
"managedsave-remove vm1") [ ! -e transient ] && rm -f image ;;
"autostart --disable vm1") [ ! -e transient ] && rm -f autostart ;;
*) exit 1 ;;
esac
