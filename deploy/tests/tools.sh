#!/usr/bin/env bash
# Installs the programs and libraries of single checks into the user's cache. Source it.

cache="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast"

# usage: from_conda PROGRAM PACKAGE
from_conda() {
    [ -x "$cache/$2/bin/$1" ] ||
        micromamba create --quiet --yes --prefix "$cache/$2" --override-channels --channel conda-forge "$2" >&2
    PATH="$PATH:$cache/$2/bin"
}

# usage: from_pypi MODULE PACKAGE
from_pypi() {
    export PYTHONPATH="$cache/clients/python"
    python3 -c "import $1" 2>/dev/null ||
        PIP_ROOT_USER_ACTION=ignore pip3 install --quiet --disable-pip-version-check --target "$PYTHONPATH" "$2" >&2
}

# usage: from_debian PACKAGE...
# Unpacks the first package, and each further one that exists. Installing them would start services.
from_debian() {
    local dir="$cache/$1"
    if ! [ -d "$dir/usr" ]; then
        mkdir -p "$dir"
        (
            cd "$dir" || exit
            download() { apt-get download -qq -o APT::Sandbox::User=root "$1"; }
            download "$1" || { apt-get update -qq && download "$1"; }
            for package in "${@:2}"; do download "$package" 2>/dev/null || true; done
            for file in ./*.deb; do dpkg-deb --extract "$file" .; done
            rm ./*.deb
        ) >&2
    fi
    PATH="$dir/usr/bin:$dir/usr/sbin:$PATH"
}
