#!/usr/bin/env bash
# Builds librocksdb.a once for this machine and prints the directory that holds it.
#
# The library is kept in the user's cache directory, where every profile and every clone links it. It is built from the
# sources of the librocksdb-sys crate with the same definitions, but as a unity build: RocksDB has over 300 source files,
# and compiled one by one they spend most of their time on the same headers and templates.
set -euo pipefail
cd "$(dirname "$0")/.."

# RocksDB chooses its CRC32C code when it is compiled. The hardware version needs these instructions at run time too.
# Set HOLDFAST_PORTABLE=1 to build for machines that may lack them.
cpu_flags=""
if [ -z "${HOLDFAST_PORTABLE:-}" ]; then
    if grep -qw sse4_2 /proc/cpuinfo && grep -qw pclmulqdq /proc/cpuinfo; then
        cpu_flags="-msse4.2 -mpclmul"
    elif grep -qw crc32 /proc/cpuinfo && grep -qw pmull /proc/cpuinfo; then
        cpu_flags="-march=armv8-a+crc+crypto"
    fi
fi

version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' Cargo.lock)
recipe=$({ cat deploy/rocksdb.sh && echo "$cpu_flags"; } | sha256sum | cut -c1-12)
cache="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/rocksdb-$version-$recipe"
mkdir -p "$cache"
# A second build waits for the first.
exec 9>"$cache/lock"
flock 9
if [ -f "$cache/librocksdb.a" ]; then
    echo "$cache"
    exit
fi

echo "building RocksDB $version once for this machine (a few minutes)" >&2
metadata=$(cargo metadata --locked --format-version 1 --filter-platform "$(rustc --print host-tuple)")
crate_dir() {
    dirname "$(grep -o "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"]*\"" <<<"$metadata" | cut -d'"' -f4)"
}
source=$(crate_dir librocksdb-sys)
flags=(
    -std=c++20 -fPIC -ffunction-sections -fdata-sections -w -include cstdint
    -I"$source/rocksdb" -I"$source/rocksdb/include" -I"$source/rocksdb/third-party/gtest-1.8.1/fused-src"
    -I"$(crate_dir lz4-sys)/liblz4/lib" -I"$(crate_dir zstd-sys)/zstd/lib"
    -DNDEBUG -DLZ4 -DZSTD -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX
    -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT
    -DROCKSDB_RANGESYNC_PRESENT
)
read -ra cpu <<<"$cpu_flags"

build="$cache/build"
rm -rf "$build"
mkdir "$build"
cd "$build"
# Features that Holdfast never turns on, and option parsing, which runs once. They must link, but need no optimization.
cold='^(utilities|tools|test_util|trace_replay|options|table/(adaptive|cuckoo|plain))/'
includes() { sed 's/.*/#include "&"/'; }
sources=$(tr -d ' \r' <"$source/rocksdb_lib_sources.txt" | grep -v -e '^$' -e '^util/build_version.cc$')
grep -Ev "$cold" <<<"$sources" | includes >hot.txt
split --number=l/4 --additional-suffix=.cc hot.txt hot-
{ grep -E "$cold" <<<"$sources" && echo "$source/build_version.cc"; } | includes >cold.cc

{ printf -- '-O2 %s\n' hot-*.cc && echo '-O0 cold.cc'; } |
    xargs -L 1 -P "$(nproc)" clang++ "${flags[@]}" "${cpu[@]}" -c >&2
# The linker keeps the first copy of each inline function, so the optimized objects go first.
ld -r hot-*.o cold.o -o rocksdb.o
# GCC 12 gave condition_variable::wait a new symbol version, which RHEL 9 lacks. The old one differs only for cancelled threads.
wait_symbol=_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE
objcopy --redefine-sym "$wait_symbol=$wait_symbol@GLIBCXX_3.4.11" rocksdb.o
ar crs librocksdb.a rocksdb.o
mv librocksdb.a "$cache/librocksdb.a"
rm -rf "$build"
echo "$cache"
