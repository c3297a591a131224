#!/usr/bin/env bash
# Builds docs/ as a book with search, and fails on a broken link. Usage: deploy/manual.sh OUT_DIR
#   deploy/manual.sh --install    only installs mdBook into the user's cache, and prints its directory
# Needs no network when mdBook is installed.
set -euo pipefail

version=0.5.2
prefix="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/mdbook-$version"
[ $# -eq 1 ] || { echo "usage: $0 OUT_DIR | --install" >&2 && exit 2; }

PATH="$prefix/bin:$PATH"
if [ "$(mdbook --version 2>/dev/null)" != "mdbook v$version" ]; then
    echo "installing mdBook into $prefix" >&2
    if command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "mdbook=$version" >&2
    else
        cargo install --locked --root "$prefix" "mdbook@$version" >&2
    fi
fi
if [ "$1" = --install ]; then
    dirname "$(command -v mdbook)"
else
    exec python3 "$(dirname "$0")/manual/build.py" "$1"
fi
