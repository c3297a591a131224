#!/usr/bin/env bash
# Installs the last commit with the manual's `cargo install` command, and starts the programs.
# To save time, the build is not optimized and links this machine's RocksDB.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT

read -ra command < <(grep '^cargo install ' "$root/docs/operations/install.md")
node_dir=$("$root/deploy/node.sh")
rocksdb=$("$root/deploy/rocksdb.sh")
cd "$work"
PATH=$node_dir:$PATH ROCKSDB_LIB_DIR=$rocksdb ROCKSDB_STATIC=1 CARGO_INCREMENTAL=0 \
    "${command[@]/#URL/file://$root}" --debug --root "$work" --target-dir "$root/target/install"

bin/hf --version
bin/holdfast dev --data data --s3 127.0.0.1:0 --metrics 127.0.0.1:0 --web 127.0.0.1:0 >log 2>&1 &
timeout 120 sh -c 'until grep -q "^ready " log; do sleep 1; done' || { tail log >&2 && exit 1; }
web=$(sed -n 's/^ready .*web=\([^ ]*\).*/\1/p' log)
script=$(curl --fail --silent --show-error --compressed "$web/" | sed -n 's/.*<script type="module"[^>]* src="\([^"]*\)".*/\1/p')
curl --fail --silent --show-error --compressed --output /dev/null "$web/${script:?the server has no web app}"
echo "The installed server serves the web app."
