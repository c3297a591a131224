#!/usr/bin/env bash
# usage: bash sandbox.sh COMMAND...
# Runs a command in private network, PID and mount namespaces, with a temporary home. Needs root, or a user namespace.
set -euo pipefail

work=$(mktemp -d -t holdfast-XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
# The shell stays as process 1 to reap orphans. When it exits, the kernel ends all that the command started.
HOME=$work TMPDIR=$work PATH="$PATH:/usr/sbin:/sbin" unshare --net --pid --mount-proc --kill-child \
    bash -c 'ip link set lo up && "$@"; exit' sandbox "$@"
