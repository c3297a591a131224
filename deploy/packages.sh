#!/usr/bin/env bash
# Installs the Debian packages that building ("build") or testing ("test") needs, and says so. Does nothing, and needs no
# network, where they are there.
set -euo pipefail

missing=()
want() { # package, command that shows it is there
    bash -c "$2" >/dev/null 2>&1 || missing+=("$1")
}
# More programs to test with: where they cannot be had, their tests say that they were skipped.
wished=()
wish() { # package, and its command where that is called otherwise
    PATH="$PATH:/usr/sbin" command -v "${2:-$1}" >/dev/null || wished+=("$1")
}
case "${1:?build or test}" in
build)
    want clang "command -v clang"
    want libclang-dev "ls /usr/lib/llvm-*/lib/libclang*.so*"
    want protobuf-compiler "command -v protoc"
    ;;
test)
    want awscli "command -v aws"
    want python3-boto3 "python3 -c 'import boto3'"
    want python3-pip "command -v pip3"
    want curl "command -v curl"
    want iproute2 "command -v ip"
    want nftables "command -v nft || test -x /usr/sbin/nft"
    want e2fsprogs "command -v mkfs.ext4 || test -x /usr/sbin/mkfs.ext4"
    wish bindfs
    wish exfat-fuse mount.exfat-fuse
    wish exfatprogs mkfs.exfat
    wish rclone
    wish s3cmd
    wish restic
    wish s3fs
    wish strace
    ;;
*)
    echo "usage: $0 build|test" >&2
    exit 2
    ;;
esac
sudo=""
[ "$(id -u)" -eq 0 ] || sudo=sudo
install() {
    echo "installing missing packages: $*" >&2
    DEBIAN_FRONTEND=noninteractive $sudo apt-get install -y -qq --no-install-recommends "$@" >&2
}
if [ "${#missing[@]}" -gt 0 ]; then
    $sudo apt-get update -qq
    install "${missing[@]}"
fi
if [ "${#wished[@]}" -gt 0 ]; then
    $sudo timeout 60 apt-get update -qq || true
    install "${wished[@]}" || echo "not to be had here, and not tested with: ${wished[*]}" >&2
fi

# Libraries of clients that Debian does not have: into a folder of the user, where the tests look for them.
if [ "$1" = test ]; then
    clients="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/clients"
    if command -v pip3 >/dev/null && ! PYTHONPATH="$clients/python" python3 -c 'import minio' 2>/dev/null; then
        pip3 install --quiet --disable-pip-version-check --target "$clients/python" 'minio==7.2.*' >&2 ||
            echo "not to be had here, and not tested with: minio for Python" >&2
    fi
    # Debian's is older than the checksums that today's S3 has.
    if command -v pip3 >/dev/null && ! PYTHONPATH="$clients/python" python3 -c \
        'import botocore, sys; sys.exit([int(part) for part in botocore.__version__.split(".")[:2]] < [1, 43])'; then
        pip3 install --quiet --disable-pip-version-check --upgrade --target "$clients/python" 'boto3>=1.43' >&2
    fi
    if command -v npm >/dev/null && ! NODE_PATH="$clients/node_modules" node -e 'require("minio")' 2>/dev/null; then
        mkdir -p "$clients"
        npm install --silent --no-fund --no-audit --prefix "$clients" minio@8 >&2 ||
            echo "not to be had here, and not tested with: minio for JavaScript" >&2
    fi
    if command -v micromamba >/dev/null && ! [ -x "$clients/terraform/bin/terraform" ]; then
        micromamba create --quiet --yes --prefix "$clients/terraform" --override-channels --channel conda-forge \
            terraform terraform-provider-aws >&2 || echo "not to be had here, and not tested with: Terraform" >&2
    fi
fi
