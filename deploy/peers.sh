#!/usr/bin/env bash
# Installs MinIO, Garage, SeaweedFS and Syncthing from conda-forge into the user's cache, for `make bench-peers`, and prints the
# directory that holds their programs. Does nothing, and needs no network, when they are installed.
set -euo pipefail

# Only root runs the rows on simulated hard disks.
[ "$(id -u)" -ne 0 ] || "$(dirname "$0")/packages.sh" bench-peers >&2

prefix="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/peers"
if ! [ -x "$prefix/bin/minio" ] || ! [ -x "$prefix/bin/garage" ] || ! [ -x "$prefix/bin/weed" ] || ! [ -x "$prefix/bin/syncthing" ]; then
    if ! command -v micromamba >/dev/null; then
        echo "error: micromamba is not installed. It is needed to get MinIO, Garage, SeaweedFS and Syncthing from conda-forge." >&2
        echo "See https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html" >&2
        exit 1
    fi
    echo "installing MinIO, Garage, SeaweedFS and Syncthing into $prefix" >&2
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
        minio-server garage seaweedfs syncthing >&2
fi
echo "$prefix/bin"
