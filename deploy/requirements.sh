#!/usr/bin/env bash
# Checks that a program needs no more than docs/operations/install.md promises.
# Usage: deploy/requirements.sh libraries|processor holdfast|hf FILE
#   HOLDFAST_PORTABLE   if set, the server must also run on the oldest x86-64 processors
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C

glibc=2.34
gcc=11
# The newest symbol versions of that glibc, and of that GCC's libstdc++ and libgcc. hf must not need libstdc++.
declare -A newest=([GLIBC]=$glibc [GCC]=$gcc.0.0)
[ "${2:-}" != holdfast ] || newest+=([GLIBCXX]=3.4.29 [CXXABI]=1.3.13)

fail() {
    echo "error: $*" >&2
    exit 1
}

is_promised() { # symbol version, such as GLIBC_2.17
    local limit=${newest[${1%%_*}]:-} number=${1#*_}
    [[ -n $limit && $number =~ ^[0-9.]+$ ]] && printf '%s\n' "$number" "$limit" | sort --version-sort --check=quiet
}

check_libraries() {
    local versions version symbols too_new="" promise="glibc $glibc"
    [ "$name" != holdfast ] || promise+=" and the libstdc++ of GCC $gcc"
    versions=$(readelf --version-info --wide "$file" | sed -n 's/.* Name: \(\S*\) *Flags: .*/\1/p' | sort -u)
    for version in $versions; do
        is_promised "$version" && continue
        symbols=$(nm --dynamic --undefined-only "$file" | awk -F '[ @]+' -v version="$version" '$NF == version { print $(NF - 1) }')
        too_new+=$'\n'"  $version: ${symbols//$'\n'/ }"
    done
    [ -z "$too_new" ] || fail "$name must run with $promise, but needs these newer symbols:$too_new
Build on Debian 12, and do not call these functions. Debian packages and the image do not have this limit"
}

check_processor() {
    local machine model baseline crc_function="" symbols output
    machine=$(uname -m)
    case "$machine" in
    x86_64)
        model=qemu64 baseline="any x86-64 processor" crc_function=crc32c_3way
        if [ "$name" = holdfast ] && [ -z "${HOLDFAST_PORTABLE:-}" ]; then
            model=Westmere baseline="x86-64 with SSE4.2 and PCLMULQDQ"
        fi
        ;;
    aarch64) model=cortex-a53 baseline=ARMv8.0 crc_function=crc32c_arm64 ;;
    *) fail "packages for $machine have no stated processor requirement. Build on x86-64 or aarch64" ;;
    esac

    # deploy/rocksdb.sh follows the build machine's processor. A stripped program does not show how it was built.
    symbols=$(nm --quiet "$file" | awk -v name="$crc_function" '
        !/^ / { count++; if (index($0, name)) found = 1 } END { print found ? "hardware" : count ? "software" : "stripped" }')
    if [ "$name" = holdfast ] && [ -z "${HOLDFAST_PORTABLE:-}" ] && [ "$symbols" = software ]; then
        fail "holdfast was built without hardware CRC32C, which makes its metadata slower." \
            "Build it with make on a newer processor, or set HOLDFAST_PORTABLE=1 to package it as it is"
    fi
    if [ "$model" = qemu64 ] && [ "$symbols" = hardware ]; then
        fail "HOLDFAST_PORTABLE is set, but $name was built without it. Build it again, or unset HOLDFAST_PORTABLE"
    fi

    # Flags such as -C target-cpu=native spread newer instructions over all code, so a short run finds them.
    output=$(ulimit -c 0 && "qemu-$machine" -cpu "$model" "$file" --version 2>&1) ||
        fail "$name must run on $baseline, but fails on QEMU's $model processor: $output
Remove target-cpu, target-feature and -march from RUSTFLAGS, CFLAGS, CXXFLAGS and cargo's configuration"
}

if [ $# -ne 3 ] || ! [[ $1 =~ ^(libraries|processor)$ && $2 =~ ^(holdfast|hf)$ ]]; then
    echo "usage: $0 libraries|processor holdfast|hf FILE" >&2
    exit 2
fi
name=$2 file=$3
[ -f "$file" ] || fail "$file does not exist"
case "$1" in
libraries) check_libraries ;;
processor) check_processor ;;
esac
