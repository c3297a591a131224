#!/usr/bin/env bash
# Runs make targets one after another until one fails, and prints how long each took: deploy/stages.sh STAGE...
# The stage A+B runs both targets at once, and prints the output of B after that of A. Use it where B leaves a core idle.
set -euo pipefail
cd "$(dirname "$0")/.."

times=()
held_output=$(mktemp)
report() {
    rm -f "$held_output"
    printf '\n%-22s %7s\n' stage seconds
    printf '%-22s %7s\n' "${times[@]}" total "$SECONDS"
    local free_gib
    free_gib=$(df --output=avail --block-size=1G "${TMPDIR:-/tmp}" | tail -1)
    if [ "${status:-0}" -ne 0 ] && ((free_gib < 15)); then
        echo "Only $((free_gib)) GiB are free in ${TMPDIR:-/tmp}. Servers refuse writes on a nearly full disk, so free 15 GiB and try again."
    fi
}
trap report EXIT

run_stage() {
    local status=0 second=
    if [[ $1 == *+* ]]; then
        # A background job ignores Ctrl-C unless the handler is reset.
        env --default-signal=INT make --no-print-directory "${1#*+}" >"$held_output" 2>&1 &
        second=$!
    fi
    make --no-print-directory "${1%%+*}" || status=$?
    if [ -n "$second" ]; then
        wait "$second" || status=$?
        cat "$held_output"
    fi
    return "$status"
}

for stage in "$@"; do
    echo "== $stage"
    start=$SECONDS status=0
    run_stage "$stage" || status=$?
    times+=("$stage" $((SECONDS - start)))
    echo "== $stage took $((SECONDS - start)) s"
    [ "$status" -eq 0 ] || exit "$status"
done
