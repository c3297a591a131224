#!/usr/bin/env bash
# Builds the server and starts it, then builds the manual and hf while it runs. The arguments go to `holdfast dev`.
set -euo pipefail
cd "$(dirname "$0")/.."
bin=${CARGO_TARGET_DIR:-target}/release

step() { # description, its length in a first build, make targets
    if [ ! -x "$bin/holdfast" ]; then echo "== $1 (about $2 on two cores)"; fi
    make --silent "${@:3}"
}

step "1/3 Installing the build tools" "2 minutes" setup
deploy/packages.sh run
step "2/3 Building RocksDB and the web app" "5 minutes" rocksdb web
step "3/3 Building the server" "30 minutes" server

echo "== Building $bin/hf in the background. \"make hf\" waits for it."
{
    # A background job ignores Ctrl-C unless the handler is reset.
    env --default-signal=INT nice make --silent manual &>/dev/null || echo '== The manual is not built. Run "make manual".' >&2
    env --default-signal=INT nice make --silent hf &>/dev/null || echo '== hf is not built. Run "make hf".' >&2
} &
exec "$bin/holdfast" dev "$@"
