#!/usr/bin/env bash
# Builds the programs of an earlier commit beside this one's, and prints the path of one: holdfast (the default) or hf.
# The server is built without its web app.
set -euo pipefail

[ $# -eq 1 ] || [ $# -eq 2 ] || { echo "usage: deploy/previous.sh COMMIT [holdfast|hf]" >&2; exit 2; }
root=$(cd "$(dirname "$0")/.." && pwd)
commit=$(git -C "$root" rev-parse --verify "$1^{commit}")
dir=$root/target/previous
binary=$dir/${2:-holdfast}-$commit
if [ ! -x "$binary" ]; then
    tree=$dir/tree
    mkdir -p "$dir"
    rm -rf "$tree"
    git -C "$root" worktree prune
    git -C "$root" worktree add --detach --force "$tree" "$commit" >&2
    ROCKSDB_LIB_DIR=$("$root/deploy/rocksdb.sh") ROCKSDB_STATIC=1 CARGO_TARGET_DIR=$dir/target \
        cargo build --release --locked -p holdfast-server -p holdfast-client-cli --manifest-path "$tree/Cargo.toml" >&2
    for program in holdfast hf; do cp "$dir/target/release/$program" "$dir/$program-$commit"; done
    git -C "$root" worktree remove --force "$tree"
fi
echo "$binary"
