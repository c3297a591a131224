#!/usr/bin/env bash
# Builds a program of an earlier commit, and prints its path: holdfast (the default) or hf.
# The server is optimized and has no web app. hf is only for compatibility tests, so it is not optimized.
set -euo pipefail

[ $# -eq 1 ] || [ $# -eq 2 ] || { echo "usage: deploy/previous.sh COMMIT [holdfast|hf]" >&2; exit 2; }
root=$(cd "$(dirname "$0")/.." && pwd)
commit=$(git -C "$root" rev-parse --verify "$1^{commit}")
dir=$root/target/previous
program=${2:-holdfast}
case $program in
holdfast) options=(--release -p holdfast-server) profile=release ;;
hf) options=(-p holdfast-client-cli) profile=debug ;;
*) echo "error: $program is not holdfast or hf" >&2 && exit 2 ;;
esac
binary=$dir/$program-$commit
if [ ! -x "$binary" ]; then
    tree=$dir/tree
    mkdir -p "$dir"
    rm -rf "$tree"
    git -C "$root" worktree prune
    git -C "$root" worktree add --detach --force "$tree" "$commit" >&2
    ROCKSDB_LIB_DIR=$("$root/deploy/rocksdb.sh") ROCKSDB_STATIC=1 CARGO_TARGET_DIR=$dir/target \
        CARGO_PROFILE_DEV_DEBUG=false cargo build --locked "${options[@]}" --manifest-path "$tree/Cargo.toml" >&2
    cp "$dir/target/$profile/$program" "$binary"
    git -C "$root" worktree remove --force "$tree"
fi
echo "$binary"
