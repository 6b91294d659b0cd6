#!/bin/sh
# A fake OCF agent. It prints the name of its resource, and exits with the parameter `status`.
printf %s "${OCF_RESOURCE_INSTANCE:?}"
if [ -n "${OCF_RESKEY_verbose:-}" ]; then
    printf '(%s)' "$1 ${OCF_RESOURCE_PROVIDER:?} ${OCF_RESKEY_CRM_meta_interval:?} ${OCF_RESKEY_text:-}"
fi
if [ -n "${OCF_RESKEY_sleep:-}" ]; then
    printf '=%s' $((${OCF_RESKEY_CRM_meta_timeout:?} / 1000))
    sleep "$OCF_RESKEY_sleep"
fi
printf ' '
exit "${OCF_RESKEY_status:-0}"
