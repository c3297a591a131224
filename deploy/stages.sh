#!/usr/bin/env bash
# Runs make targets one after another until one fails, and prints how long each took: deploy/stages.sh TARGET...
set -euo pipefail
cd "$(dirname "$0")/.."

times=()
report() {
    printf '\n%-18s %7s\n' stage seconds
    printf '%-18s %7s\n' "${times[@]}" total "$SECONDS"
}
trap report EXIT

for target in "$@"; do
    echo "== $target"
    start=$SECONDS status=0
    make --no-print-directory "$target" || status=$?
    times+=("$target" $((SECONDS - start)))
    echo "== $target took $((SECONDS - start)) s"
    [ "$status" -eq 0 ] || exit "$status"
done
