#!/usr/bin/env bash
# Installs what a task needs on Debian 12. Usage: deploy/packages.sh TASK
#   build, test, fuzz, dist   the make targets of the same names
#   rehearse                  what the rehearsal needs in addition to "test"
#   run                       programs for PDF search and common previews; a failure is only a warning
#   test-all                  what the long tests need in addition to "test"
#   bench-peers               what the simulated hard disks need in addition to "test"
#   deploy-quick              the quick tests in deploy/tests; "test" includes it
#   deploy                    the tests of the Debian packages and the image
#   desktop                   the tests of the file managers
#   cross, wine               building for Windows and macOS, and running Windows programs
#   unpack PACKAGE...         unpacks Debian packages into the user's cache, so that no service is started
# Does nothing, and needs no network, when everything is installed.
# A test client that cannot be installed is a warning, or an error when CI is set.
set -euo pipefail
export PIP_ROOT_USER_ACTION=ignore
cache="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast"

missing=()
want() { # package, command that shows it is there
    bash -c "$2" >/dev/null 2>&1 || missing+=("$1")
}
unavailable() { # what could not be installed
    if [ -n "${CI+set}" ]; then
        echo "error: could not install $*, which the tests require when CI is set" >&2
        exit 1
    fi
    echo "warning: could not install $*; the tests that need it will be skipped" >&2
}
# Optional programs: without CI, their tests are skipped when they are missing.
wished=()
wish() { # package, and its command where that is called otherwise
    PATH="$PATH:/usr/sbin" command -v "${2:-$1}" >/dev/null || wished+=("$1")
}
case "${1:-}" in
build)
    want clang "command -v clang"
    want libclang-dev "ls /usr/lib/llvm-*/lib/libclang*.so*"
    want protobuf-compiler "command -v protoc"
    want npm "command -v npm"
    ;;
run)
    wish poppler-utils pdftotext
    [ -d /usr/share/poppler/cMap ] || wished+=(poppler-data)
    wish libheif-examples heif-convert
    wish librsvg2-bin rsvg-convert
    ;;
test-all)
    wish tesseract-ocr tesseract
    wish fio
    # pjdfstest links it.
    [ -e /usr/include/sys/acl.h ] || wished+=(libacl1-dev)
    ;;
test)
    want awscli "command -v aws"
    want python3-boto3 "python3 -c 'import boto3'"
    want ca-certificates "test -s /etc/ssl/certs/ca-certificates.crt"
    want chromium "command -v chromium || command -v chromium-browser || command -v google-chrome"
    want chromium-headless-shell "command -v chromium-headless-shell"
    want fonts-liberation "fc-list | grep -q ."
    want git "command -v git"
    want rsync "command -v rsync"
    want procps "type -P kill"
    want mount "command -v mount"
    want xz-utils "command -v xz"
    want nftables "command -v nft || test -x /usr/sbin/nft"
    want e2fsprogs "command -v mkfs.ext4 || test -x /usr/sbin/mkfs.ext4"
    want btrfs-progs "command -v mkfs.btrfs || test -x /usr/sbin/mkfs.btrfs"
    want shellcheck "command -v shellcheck"
    want oathtool "command -v oathtool"
    want pebble "command -v pebble && command -v pebble-challtestsrv"
    want slapd "test -x /usr/sbin/slapd"
    want python3-aiosmtpd "/usr/bin/python3 -c 'import aiosmtpd'"
    want poppler-utils "command -v pdftotext"
    want libheif-examples "command -v heif-convert && command -v heif-enc"
    want librsvg2-bin "command -v rsvg-convert"
    want ffmpeg "command -v ffmpeg"
    want libreoffice-writer-nogui "test -e /usr/lib/libreoffice/program/libswlo.so"
    want libreoffice-calc-nogui "test -e /usr/lib/libreoffice/program/libsclo.so"
    wish bindfs
    wish dbus-bin dbus-send
    wish dbus-daemon
    wish exfat-fuse mount.exfat-fuse
    wish exfatprogs mkfs.exfat
    wish fuse3 fusermount3
    wish litmus
    wish nextcloud-desktop-cmd nextcloudcmd
    wish nginx-light nginx
    wish rclone
    wish s3cmd
    wish restic
    wish s3fs
    wish strace
    ;&
deploy-quick)
    want binutils "command -v readelf"
    want curl "command -v curl"
    want iproute2 "command -v ip"
    want openssl "command -v openssl"
    want python3-pip "command -v pip3"
    wish docker-compose
    wish qemu-user qemu-x86_64
    ;;
bench-peers)
    want xfsprogs "command -v mkfs.xfs || test -x /usr/sbin/mkfs.xfs"
    ;;
rehearse)
    want haproxy "command -v haproxy || test -x /usr/sbin/haproxy"
    ;;
fuzz)
    want g++ "command -v c++"
    ;;
dist)
    want binutils "command -v strip"
    want busybox "test -x /bin/busybox"
    want ca-certificates "test -d /usr/share/ca-certificates/mozilla"
    want dpkg-dev "command -v dpkg-shlibdeps"
    want jq "command -v jq"
    want python3 "command -v python3"
    want qemu-user "command -v qemu-x86_64"
    ;;
deploy)
    want curl "command -v curl"
    want debootstrap "test -x /usr/sbin/debootstrap"
    want dnsmasq-base "test -x /usr/sbin/dnsmasq"
    want podman "command -v podman"
    want runc "command -v runc || test -x /usr/sbin/runc"
    want systemd-container "command -v systemd-nspawn"
    want umoci "command -v umoci"
    ;;
desktop)
    for package in at-spi2-core dbus-daemon dolphin fonts-liberation fuse3 gir1.2-gtk-4.0 imagemagick kio-extras libgdk-pixbuf2.0-bin \
        librsvg2-common nautilus openbox python3-nautilus python3-pyatspi thunar xclip xdotool xvfb; do
        want "$package" "dpkg-query --show --showformat='\${Status}' $package | grep -q ' installed'"
    done
    ;;
cross)
    want gcc-mingw-w64-x86-64-win32 "command -v x86_64-w64-mingw32-gcc"
    want nasm "command -v nasm"
    want nsis "command -v makensis"
    want python3-venv "python3 -c 'import ensurepip'"
    ;;
wine)
    want iproute2 "command -v ip"
    want wine "command -v wine"
    want wine64 "test -x /usr/lib/wine/wine64"
    want xvfb "command -v Xvfb"
    ;;
unpack) ;;
*)
    echo "usage: $0 build|run|test|test-all|bench-peers|rehearse|fuzz|dist|deploy-quick|deploy|desktop|cross|wine|unpack PACKAGE..." >&2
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
    # The tests start their own slapd. Without a configuration, the package starts no service.
    [[ " ${missing[*]} " != *" slapd "* ]] || $sudo debconf-set-selections <<<"slapd slapd/no_configuration boolean true"
    $sudo apt-get update -qq
    install "${missing[@]}"
fi
if [ "${#wished[@]}" -gt 0 ]; then
    $sudo timeout 60 apt-get update -qq || true
    if [ "$1" = run ]; then
        install "${wished[@]}" || echo "warning: could not install ${wished[*]}; search and previews will cover fewer formats" >&2
    else
        install "${wished[@]}" || unavailable "${wished[*]}"
    fi
fi

if [ "$1" = test-all ]; then
    "$(dirname "$0")/opensearch.sh" >/dev/null
    "$(dirname "$0")/nextcloudcmd.sh" || unavailable "Debian 13's nextcloudcmd"
    # Debian 12's rclone is too old for Nextcloud's chunked uploads.
    [ -x "$cache/clients/rclone/bin/rclone" ] ||
        micromamba create --quiet --yes --prefix "$cache/clients/rclone" --override-channels --channel conda-forge \
            'rclone>=1.73' >&2 || unavailable "a current rclone (micromamba gets it from conda-forge)"
    for tool in fsx@0.3.2 pjdfstest@0.2.2; do
        [ -x "$cache/clients/filesystem/bin/${tool%@*}" ] ||
            cargo install --debug --locked --root "$cache/clients/filesystem" "$tool" >&2 || unavailable "$tool"
    done
fi

if [ "$1" = fuzz ]; then
    cargo fuzz --version >/dev/null 2>&1 || cargo install --debug --locked cargo-fuzz@0.13.2 >&2
fi

# Unpacks the first package, and each further one that exists, into a directory named after the first.
unpack() {
    local dir="$cache/${1:?name a package}" part package
    [ ! -d "$dir/usr" ] || return 0
    echo "unpacking $1 into $dir" >&2
    mkdir -p "$dir"
    part=$(mktemp -d "$dir/part.XXXXXX")
    download() { env -C "$part" apt-get download -qq -o APT::Sandbox::User=root "$1" >&2; }
    if download "$1" || { $sudo timeout 60 apt-get update -qq && download "$1"; }; then
        for package in "${@:2}"; do download "$package" 2>/dev/null || true; done
        for package in "$part"/*.deb; do dpkg-deb --extract "$package" "$part"; done
        mv -T "$part/usr" "$dir/usr"
    fi
    rm -rf "$part"
    [ -d "$dir/usr" ]
}
if [ "$1" = unpack ]; then
    unpack "${@:2}"
    exit
fi

[ "$1" = test ] || [ "$1" = deploy-quick ] || exit 0

unpack nats-server || unavailable nats-server

# The Python linter, type checker and test runner, and the libraries that deploy/tests imports.
lint="$cache/lint"
python_packages=(
    'ruff==0.14.*' 'mypy==1.18.*' 'pytest==8.4.*'
    'confluent-kafka==2.*' 'nats-py==2.*' 'opentelemetry-proto==1.*' 'pika==1.5.*' 'PyYAML==6.*' 'types-PyYAML==6.*'
)
if [ "$(cat "$lint/installed" 2>/dev/null)" != "${python_packages[*]}" ]; then
    pip3 install --quiet --disable-pip-version-check --upgrade --target "$lint" "${python_packages[@]}" >&2
    echo "${python_packages[*]}" >"$lint/installed"
fi

[ "$1" = test ] || exit 0

# Rust tools.
cargo fmt --version >/dev/null 2>&1 || rustup component add rustfmt >&2
cargo clippy --version >/dev/null 2>&1 || rustup component add clippy >&2
# The version is pinned because a newer one may need a newer compiler than this workspace does.
cargo nextest --version >/dev/null 2>&1 || cargo install --locked cargo-nextest@0.9.143 >&2

# Clients that Debian does not have go into the user's cache, where the tests look for them.
clients="$cache/clients"
mkdir -p "$clients"
if ! PYTHONPATH="$clients/python" python3 -c 'import minio' 2>/dev/null; then
    pip3 install --quiet --disable-pip-version-check --target "$clients/python" 'minio==7.2.*' >&2 ||
        unavailable "minio for Python"
fi
# Debian's boto3 is too old for the checksums that S3 has today.
if ! PYTHONPATH="$clients/python" python3 -c \
    'import botocore, sys; sys.exit([int(part) for part in botocore.__version__.split(".")[:2]] < [1, 43])'; then
    pip3 install --quiet --disable-pip-version-check --upgrade --target "$clients/python" 'boto3>=1.43' >&2
fi
# Debian's AWS CLI is too old for RenameObject.
if ! [ -x "$clients/awscli/bin/aws" ] && ! aws s3api rename-object --generate-cli-skeleton >/dev/null 2>&1; then
    pip3 install --quiet --disable-pip-version-check --target "$clients/awscli" 'awscli>=1.45' >&2
fi
# It has a directory of its own, because its libraries conflict with boto3's.
if ! [ -d "$clients/nc-py-api/nc_py_api-0.30.3.dist-info" ]; then
    pip3 install --quiet --disable-pip-version-check --upgrade --target "$clients/nc-py-api" 'nc-py-api==0.30.3' >&2 ||
        unavailable nc-py-api
fi
if ! NODE_PATH="$clients/node_modules" node -e 'require("minio")' 2>/dev/null; then
    npm install --silent --no-fund --no-audit --prefix "$clients" minio@8 >&2 || unavailable "minio for JavaScript"
fi
if ! [ -x "$clients/terraform/bin/terraform" ]; then
    if command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$clients/terraform" --override-channels --channel conda-forge \
            terraform terraform-provider-aws >&2 || unavailable Terraform
    else
        unavailable "Terraform (install micromamba, which gets it from conda-forge)"
    fi
fi
if ! [ -x "$clients/minio/bin/minio" ] || ! [ -x "$clients/minio/bin/mc" ]; then
    micromamba create --quiet --yes --prefix "$clients/minio" --override-channels --channel conda-forge \
        minio-server minio-client >&2 || unavailable "MinIO and mc (micromamba gets them from conda-forge)"
fi
"$(dirname "$0")/vault.sh" || unavailable Vault
