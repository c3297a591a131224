#!/usr/bin/env bash
# Runs make targets one after another, and prints the result and time of each: deploy/stages.sh [--keep-going] STAGE...
# Without --keep-going, the first failure ends the run.
# The stage A+B runs both targets at once, and prints the output of B after that of A. Use it where B leaves a core idle.
set -euo pipefail
cd "$(dirname "$0")/.."

keep_going=false
if [ "${1:-}" = --keep-going ]; then
    keep_going=true
    shift
fi
[ $# -gt 0 ] || { echo "usage: $0 [--keep-going] STAGE..." >&2 && exit 2; }

rows=() failed=0 stages=$#
held_output=$(mktemp)
report() {
    rm -f "$held_output"
    printf '\n%-22s %7s  %s\n' stage seconds result
    printf '%-22s %7s  %s\n' "${rows[@]}" total "$SECONDS" "$((${#rows[@]} / 3 - failed)) of $stages passed"
    local free_gib
    free_gib=$(df --output=avail --block-size=1G "${TMPDIR:-/tmp}" | tail -1)
    if ((failed > 0 && free_gib < 15)); then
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
    start=$SECONDS result=passed
    run_stage "$stage" || result=FAILED failed=$((failed + 1))
    rows+=("$stage" $((SECONDS - start)) "$result")
    echo "== $stage took $((SECONDS - start)) s"
    ((failed == 0)) || $keep_going || break
done
((failed == 0))
