#!/usr/bin/env bash
# Builds tarballs, Debian packages and a container image. Usage: deploy/dist.sh [tar] [deb] [image]
# The format hf-deb builds only the client's Debian package.
#   HOLDFAST_BIN_DIR    package the holdfast and hf in this directory instead of building them
#   HOLDFAST_DIST_DIR   the output directory, by default target/dist
#   HOLDFAST_DIST_LEVEL the gzip level, by default 6
#   HOLDFAST_PORTABLE   if set, build the server for any x86-64 processor, without hardware CRC32C
set -euo pipefail
shopt -s inherit_errexit
umask 022
export LC_ALL=C

repo=$(cd "$(dirname "$0")/.." && pwd)
formats=("$@")
[ $# -gt 0 ] || formats=(tar deb image)
for format in "${formats[@]}"; do
    [[ $format =~ ^(tar|deb|hf-deb|image)$ ]] || { echo "usage: $0 [tar] [deb] [hf-deb] [image]" >&2 && exit 2; }
done
out=$(realpath -m "${HOLDFAST_DIST_DIR:-$repo/target/dist}")
level=${HOLDFAST_DIST_LEVEL:-6}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$repo" log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH
"$repo/deploy/packages.sh" dist

# Apart from the quicker build of `make run`, so that neither replaces the other.
optimized=$(realpath -m "${CARGO_TARGET_DIR:-$repo/target}/optimized")
build() (
    cd "$repo"
    make --no-print-directory setup web
    HOLDFAST_COMMIT=$(git rev-parse --short HEAD)
    [ -z "$(git status --porcelain)" ] || HOLDFAST_COMMIT+=-dirty
    ROCKSDB_LIB_DIR=$(deploy/rocksdb.sh)
    export HOLDFAST_COMMIT ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
    # Small requests are up to a tenth faster with every crate fully optimized and with LTO. Cargo has no option that drops
    # the profile's exceptions, so each is overridden.
    mapfile -t levels < <(sed -n '/^\[profile.release.package\]/,/^\[profile.dev\]/s/^\([^ #]*\.opt-level\) = .*/--config=profile.release.package.\1=3/p' Cargo.toml)
    CARGO_PROFILE_RELEASE_OPT_LEVEL=3 CARGO_PROFILE_RELEASE_LTO=thin cargo build "${levels[@]}" --release --locked \
        --target-dir "$optimized" -p holdfast-server -p holdfast-client-cli --bin holdfast --bin hf
)
[ -n "${HOLDFAST_BIN_DIR:-}" ] || build
bin=$(realpath "${HOLDFAST_BIN_DIR:-$optimized/release}")
programs=(holdfast hf)
[ "${formats[*]}" != hf-deb ] || programs=(hf)
for name in "${programs[@]}"; do
    "$repo/deploy/requirements.sh" processor "$name" "$bin/$name"
    # Debian packages declare the libraries that they need, and the image contains them.
    [[ " ${formats[*]} " != *" tar "* ]] || "$repo/deploy/requirements.sh" libraries "$name" "$bin/$name"
done
version=$("$bin/${programs[0]}" --version | cut -d' ' -f2)
arch=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/out"
[ "${programs[0]}" != holdfast ] || "$repo/deploy/manual.sh" "$work/manual"

archive() { # directory, members
    tar --create --sort=name --numeric-owner --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" -C "$@"
}

# The server looks for the manual here, relative to its own path.
add_manual() { # the directory that has bin/holdfast
    mkdir -p "$1/share/doc/holdfast"
    cp -r "$work/manual" "$1/share/doc/holdfast"
}

stage() { # program, directory, the prefix that it will be installed in
    local name=$1 dir=$2 prefix=$3
    mkdir -p "$dir"/{bin,share/{man/man1,bash-completion/completions,fish/vendor_completions.d}}
    strip -o "$dir/bin/$name" "$bin/$name"
    "$bin/$name" manpages "$dir/share/man/man1"
    gzip -9n "$dir"/share/man/man1/*.1
    "$bin/$name" completions bash >"$dir/share/bash-completion/completions/$name"
    "$bin/$name" completions fish >"$dir/share/fish/vendor_completions.d/$name.fish"
    local zsh=site-functions units=user
    [ "$prefix" != /usr ] || zsh=vendor-completions
    [ "$name" != holdfast ] || units=system
    mkdir -p "$dir/share/zsh/$zsh" "$dir/lib/systemd/$units"
    "$bin/$name" completions zsh >"$dir/share/zsh/$zsh/_$name"
    sed -e "s|^ExecStart=[^ ]*|ExecStart=$prefix/bin/$name|" -e '/^# For ~/d' "$repo/deploy/$name.service" \
        >"$dir/lib/systemd/$units/$name.service"
    if [ "$name" = hf ]; then
        install -D -m 644 -t "$dir/share/applications" "$repo/deploy/hf.desktop"
        install -D -m 644 "$repo/web/public/favicon.svg" "$dir/share/icons/hicolor/scalable/apps/holdfast.svg"
        python3 -B "$repo/deploy/desktop/install.py" "$dir/share"
    else
        # The standby gets the server's confinement.
        # shellcheck disable=SC2016 # systemd expands these variables.
        sed -e 's|^Description=.*|Description=Holdfast standby, which follows a backup|' -e 's|^RestartSec=.*|RestartSec=10|' \
            -e '/^ExecStart=/{s| server | recover --follow --from-backup ${BACKUP_URL} --key /etc/holdfast/recovery.key $OPTIONS |' \
            -e 'a EnvironmentFile=/etc/holdfast/standby.env' -e '}' \
            "$dir/lib/systemd/system/holdfast.service" >"$dir/lib/systemd/system/holdfast-standby.service"
        add_manual "$dir"
    fi
    chmod -R u=rwX,go=rX "$dir"
}

make_tar() {
    local name top
    for name in holdfast hf; do
        top=$name-$version-linux-$arch
        stage "$name" "$work/$top" /usr/local
        install -D -m 644 -t "$work/$top/share/doc/$name" "$repo/LICENSE"
        [ "$name" != holdfast ] || install -m 644 -t "$work/$top/share/doc/$name" "$repo/deploy/holdfast.toml"
        archive "$work" "$top" | gzip -n "-$level" >"$work/out/$top.tar.gz"
    done
}

pack_deb() { # package, program, dependencies other than libraries, description, recommended packages, suggested packages
    local package=$1 root=$work/deb-$1 libraries full_version
    # The commit's time is the revision, so that apt takes a later build as an upgrade.
    full_version=${version/-/\~}-$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)
    stage "$2" "$root/usr" /usr
    install -D -m 644 "$repo/LICENSE" "$root/usr/share/doc/$package/copyright"
    mkdir -p "$root/DEBIAN"
    # dpkg-shlibdeps only runs in a source package.
    install -D /dev/null "$work/debian/control"
    libraries=$(cd "$work" && dpkg-shlibdeps -O "$root/usr/bin/$2" | sed -n 's/^shlibs:Depends=//p')
    (cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
    cat >"$root/DEBIAN/control" <<END
Package: $package
Version: $full_version
Architecture: $arch
Maintainer: ${DEBFULLNAME:-Holdfast maintainers} <${DEBEMAIL:-root@localhost}>
Installed-Size: $(du -sk --apparent-size "$root" | cut -f1)
Depends: $libraries, $3${5:+
Recommends: $5}${6:+
Suggests: $6}
Section: net
Priority: optional
Description: $4
END
    dpkg-deb --root-owner-group -Zgzip "-z$level" --build "$root" "$work/out" >/dev/null
}

make_deb() {
    local root=$work/deb-holdfast part
    # The programs for search and previews. LibreOffice's desktop packages conflict with the -nogui ones, and work too.
    local converters="poppler-utils, poppler-data, libheif-examples, librsvg2-bin, ffmpeg, tesseract-ocr, fonts-liberation, fonts-noto-cjk"
    for part in writer calc impress; do converters+=", libreoffice-$part-nogui | libreoffice-$part"; done
    install -D -m 644 -t "$root/etc/holdfast" "$repo/deploy/holdfast.toml"
    install -D -m 755 -t "$root/DEBIAN" "$repo"/deploy/debian/{postinst,prerm,postrm}
    echo /etc/holdfast/holdfast.toml >"$root/DEBIAN/conffiles"
    pack_deb holdfast holdfast "ca-certificates, passwd" "S3 object store and file sync server
 Holdfast deduplicates, compresses and erasure-codes data over several disks.
 It serves S3, WebDAV, a web app and sync clients, on one host or as a cluster." "$converters"
    make_hf_deb
}

# python3-nautilus pulls in neither Nautilus nor GTK. The bindings for GTK would, and GNOME has them anyway.
make_hf_deb() {
    pack_deb holdfast-hf hf ca-certificates "file sync client for Holdfast
 hf syncs, copies, restores and shares files on a Holdfast server." "fuse3, python3-nautilus" gir1.2-gtk-4.0
}

# The image has no base. Its libraries and BusyBox are those of this machine.
image_root() { # directory
    local root=$1 file package
    mkdir -p "$root"/{usr/bin,etc/ssl/certs,dev,proc,sys}
    mkdir -m 1777 "$root/tmp"
    ln -s usr/bin "$root/bin"
    strip -o "$root/usr/bin/holdfast" "$bin/holdfast"
    add_manual "$root/usr"
    install /bin/busybox "$root/usr/bin"
    /bin/busybox --list | grep -vx busybox | while read -r file; do ln -s busybox "$root/usr/bin/$file"; done
    # The commands that Compose files for MinIO run.
    ln -s holdfast "$root/usr/bin/minio"
    install "$repo"/deploy/image/{curl,mc} "$root/usr/bin"
    ldd "$root"/usr/bin/{holdfast,busybox} | grep -oP '/\S+(?= \(0x)' | sort -u |
        while read -r file; do install -D "$file" "$root$file"; done
    # Not this machine's bundle, which may hold private authorities.
    awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
    printf '%s\n' root:x:0:0::/:/bin/false holdfast:x:10001:10001::/data:/bin/sh >"$root/etc/passwd"
    printf '%s\n' root:x:0: holdfast:x:10001: >"$root/etc/group"
    printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' >"$root/etc/nsswitch.conf"
    touch "$root"/etc/{hosts,resolv.conf}
    install -D -m 644 "$repo/LICENSE" "$root/usr/share/doc/holdfast/copyright"
    for package in busybox ca-certificates libc6 libgcc-s1 libstdc++6; do
        install -D -m 644 -t "$root/usr/share/doc/$package" "/usr/share/doc/$package/copyright"
        dpkg-query --show "$package" >>"$root/usr/share/doc/debian-packages"
    done
}

blob() { # file, media type; moves the file into the image and prints its descriptor
    local digest
    digest=$(sha256sum <"$1" | cut -d' ' -f1)
    printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s}' "$2" "$digest" "$(stat -c %s "$1")"
    mv "$1" "$work/image/blobs/sha256/$digest"
}

make_image() {
    local image=$work/image name=holdfast:$version layer config manifest
    mkdir -p "$image/blobs/sha256" "$work/volume/data"
    image_root "$work/root"
    archive "$work/root" . >"$work/layer"
    tar --append -f "$work/layer" --numeric-owner --owner=10001 --group=10001 --mtime="@$SOURCE_DATE_EPOCH" -C "$work/volume" ./data
    jq -c --arg arch "$arch" --arg version "$version" --arg layer "sha256:$(sha256sum <"$work/layer" | cut -d' ' -f1)" '
        (env.SOURCE_DATE_EPOCH | tonumber | todate) as $created
        | .Labels["org.opencontainers.image.version"] = $version
        | {architecture: $arch, os: "linux", created: $created, config: ., history: [{created: $created}],
           rootfs: {type: "layers", diff_ids: [$layer]}}' "$repo/deploy/image.json" >"$work/config"
    gzip -n "-$level" "$work/layer"
    layer=$(blob "$work/layer.gz" layer.v1.tar+gzip)
    config=$(blob "$work/config" config.v1+json)
    jq -nc --argjson config "$config" --argjson layer "$layer" \
        '{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json", config: $config, layers: [$layer]}' >"$work/manifest"
    manifest=$(blob "$work/manifest" manifest.v1+json)
    jq -c --arg name "$name" '{schemaVersion: 2, manifests: [.annotations["org.opencontainers.image.ref.name"] = $name]}' \
        <<<"$manifest" >"$image/index.json"
    echo '{"imageLayoutVersion":"1.0.0"}' >"$image/oci-layout"
    archive "$image" oci-layout index.json blobs >"$work/out/holdfast-$version-$arch.oci.tar"

    # The same blobs in Docker's format. The OCI format has no health check, so Podman drops it from that archive.
    jq -nc --arg name "$name" --argjson config "$config" --argjson layer "$layer" '
        def file: "blobs/" + (.digest | sub(":"; "/"));
        [{Config: ($config | file), RepoTags: [$name], Layers: [$layer | file]}]' >"$image/manifest.json"
    archive "$image" manifest.json blobs >"$work/out/holdfast-$version-$arch.docker.tar"
}

for format in "${formats[@]}"; do "make_${format/-/_}"; done
(cd "$work/out" && sha256sum -- * >"$work/SHA256SUMS")
mkdir -p "$out"
# Remove the files of the previous run, so that a pattern such as *.deb matches one version.
[ ! -f "$out/SHA256SUMS" ] || (cd "$out" && grep -oP '  \K(holdfast|hf)[-_][^/]+$' SHA256SUMS | xargs -r rm -f --)
mv "$work"/out/* "$work/SHA256SUMS" "$out"
cut -c67- "$out/SHA256SUMS" | while read -r file; do du -h "$out/$file"; done
