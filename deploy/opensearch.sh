#!/usr/bin/env bash
# Installs OpenSearch from conda-forge into the user's cache, for the long tests of search, and prints its prefix.
# Needs no network when it is installed.
set -euo pipefail

prefix="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/clients/opensearch"
mkdir -p "$(dirname "$prefix")"
# Tests run in parallel, and each may call this script.
exec 9>"$prefix.lock"
flock 9
if [ ! -e "$prefix/installed" ]; then
    if ! command -v micromamba >/dev/null; then
        echo "error: micromamba is not installed. It is needed to get OpenSearch from conda-forge." >&2
        exit 1
    fi
    echo "installing OpenSearch into $prefix" >&2
    rm -rf "$prefix"
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge opensearch >&2
    touch "$prefix/installed"
fi
echo "$prefix"
