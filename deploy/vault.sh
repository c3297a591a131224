#!/usr/bin/env bash
# Installs Vault from conda-forge into the user's cache, where the tests of external keys look for it.
# Does nothing, and needs no network, when it is installed.
set -euo pipefail

prefix="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/clients/vault"
[ ! -x "$prefix/bin/vault" ] || exit 0
if ! command -v micromamba >/dev/null; then
    echo "error: micromamba is not installed. It is needed to get Vault from conda-forge." >&2
    exit 1
fi
echo "installing Vault into $prefix" >&2
micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge vault >&2
