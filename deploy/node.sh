#!/usr/bin/env bash
# Prints a directory with a Node.js that can build the web app, to be put first on PATH. It uses the machine's Node.js
# if that is new enough, and otherwise installs one into the user's cache. Needs npm, which packages.sh installs.
set -euo pipefail

version=26
cache="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/node-$version"

suitable() { # path of a node program; the same range as "engines" in web/package.json
    "$1" -e "process.exit(parseInt(process.versions.node) >= $version ? 0 : 1)" 2>/dev/null
}

if node=$(command -v node) && suitable "$node"; then
    dirname "$node"
    exit
fi
if ! suitable "$cache/node_modules/.bin/node"; then
    echo "installing Node.js $version into $cache" >&2
    mkdir -p "$cache"
    npm install --loglevel=error --no-fund --no-audit --prefix "$cache" "node@$version" npm@11 >&2
fi
if ! suitable "$cache/node_modules/.bin/node"; then
    echo "error: could not install Node.js $version. Install it yourself and put it on PATH." >&2
    exit 1
fi
echo "$cache/node_modules/.bin"
