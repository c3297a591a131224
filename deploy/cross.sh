#!/usr/bin/env bash
# Builds and lints hf for other systems on Debian 12. Installs what is missing, and needs no network after that.
# Usage: deploy/cross.sh COMMAND [options for cargo]
#   windows       build target/cross/x86_64-pc-windows-gnu/release/hf.exe
#   lint-windows  run clippy for Windows
#   macos         run clippy for macOS; linking needs Apple's SDK
#   installer     build hf.exe and its installer, and print the installer's path
# The installer reads two variables:
#   HOLDFAST_HF_EXE     package this hf.exe instead of building it
#   HOLDFAST_DIST_DIR   the output directory, by default target/dist
set -euo pipefail

repo=$(cd "$(dirname "$0")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/cross
# conda-forge's compiler is older than the one that the workspace requires, so hf's crates must also build with this one.
rust_version=1.96.0
zigbuild_version=0.24.1
zig_version=0.15.2
windows=x86_64-pc-windows-gnu
export CARGO_TARGET_DIR=$repo/target/cross
options=(--release --locked --ignore-rust-version -p holdfast-client-cli -Zbuild-std)

fail() {
    echo "error: $*" >&2
    exit 1
}

# conda-forge's compiler comes with the standard library's source, from which cargo builds it for each target.
use_rust() {
    if ! compgen -G "$cache/rust/conda-meta/rust-src-$rust_version-*.json" >/dev/null; then
        command -v micromamba >/dev/null ||
            fail "micromamba is not installed. It is needed to get Rust $rust_version and its source from conda-forge"
        echo "installing Rust $rust_version in $cache/rust" >&2
        rm -rf "$cache/rust"
        micromamba create --quiet --yes --prefix "$cache/rust" --override-channels --channel conda-forge --no-deps \
            {rust,rust-src,"rust-std-$(uname -m)-unknown-linux-gnu"}="$rust_version" >&2
    fi
    # Cargo prefers the subcommands in its home, which are rustup's, unless PATH lists that directory later.
    export PATH=$cache/rust/bin:$PATH:${CARGO_HOME:-$HOME/.cargo}/bin
    # -Zbuild-std is unstable.
    export RUSTC_BOOTSTRAP=1
    "$repo/deploy/packages.sh" build
}

# Zig compiles the C dependencies for macOS.
use_zig() {
    local installed=$cache/zig/installed-$zigbuild_version-$zig_version
    if [ ! -e "$installed" ]; then
        echo "installing Zig $zig_version in $cache/zig" >&2
        python3 -m venv --clear "$cache/zig"
        "$cache/zig/bin/pip" install --quiet --disable-pip-version-check \
            "cargo-zigbuild==$zigbuild_version" "ziglang==$zig_version" >&2
        touch "$installed"
    fi
    export PATH=$cache/zig/bin:$PATH
}

build_windows() ( # options for cargo
    use_rust
    cd "$repo"
    cargo build "${options[@]}" --target $windows "$@"
)

lint_windows() { # options for cargo
    use_rust
    cd "$repo"
    cargo clippy "${options[@]}" --target $windows "$@" -- -D warnings
}

lint_macos() { # options for cargo
    use_rust
    use_zig
    cd "$repo"
    # Nothing is linked, so optimizing the C dependencies would only take time.
    CFLAGS_aarch64_apple_darwin="-O0 -g0" \
        cargo-zigbuild clippy "${options[@]}" --target aarch64-apple-darwin "$@" -- -D warnings
}

make_installer() { # options for cargo
    local exe=${HOLDFAST_HF_EXE:-$CARGO_TARGET_DIR/$windows/release/hf.exe} version out
    [ -n "${HOLDFAST_HF_EXE:-}" ] || build_windows "$@"
    [ -f "$exe" ] || fail "$exe does not exist"
    version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' "$repo/Cargo.toml")
    out=$(realpath -m "${HOLDFAST_DIST_DIR:-$repo/target/dist}")/hf-$version-windows-x64-setup.exe
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    x86_64-w64-mingw32-strip -o "$work/hf.exe" "$exe"
    mkdir -p "$(dirname "$out")"
    makensis -V2 -WX "-DVERSION=$version" "-DNUMERIC_VERSION=${version%%[-+]*}.0" "-DHF_EXE=$work/hf.exe" \
        "-DOUTPUT=$out" "$repo/deploy/windows/hf.nsi" >&2
    echo "$out"
}

case "${1:-}" in
windows) action=build_windows ;;
lint-windows) action=lint_windows ;;
macos) action=lint_macos ;;
installer) action=make_installer ;;
*)
    echo "usage: $0 windows|lint-windows|macos|installer [options for cargo]" >&2
    exit 2
    ;;
esac
"$repo/deploy/packages.sh" cross
"$action" "${@:2}"
