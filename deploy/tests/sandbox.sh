#!/usr/bin/env bash
# usage: bash sandbox.sh CHECK.py
# Runs a check as root in private network, PID and mount namespaces, and gives it a temporary directory.
set -euo pipefail

if [ "$(id -u)" -ne 0 ]; then
    exec sudo env PATH="$PATH" PYTHONPATH="${PYTHONPATH:-}" HOLDFAST_BIN_DIR="${HOLDFAST_BIN_DIR:-}" \
        OBJECTS="${OBJECTS:-}" bash "$0" "$@"
fi
work=$(mktemp -d -t holdfast-deploy-XXXXXX)
trap 'rm -rf "$work"' EXIT
# The shell stays as process 1 to reap orphans. When it exits, the kernel ends all that the check started.
PATH="$PATH:/usr/sbin" unshare --net --pid --mount-proc --kill-child \
    bash -c 'ip link set lo up && python3 -B "$@"; exit' sandbox "$1" "$work"
