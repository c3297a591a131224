#!/usr/bin/env bash
# Unpacks Debian 13's nextcloudcmd and its libraries into the user's cache, where the long tests look for it.
# It comes from the mirror that apt uses. Does nothing, and needs no network, when it is installed.
set -euo pipefail

prefix="${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/clients/nextcloudcmd-debian-13"
[ ! -x "$prefix/nextcloudcmd" ] || exit 0

# shellcheck disable=SC2016 # apt expands these variables.
read -r mirror entry < <(apt-get indextargets --format '$(REPO_URI) $(SOURCESENTRY)' 'Label: Debian' 'Identifier: Packages') || {
    echo "error: apt has no package list from a Debian mirror. Run apt-get update first." >&2
    exit 1
}
# Without a keyring in the source's file, apt uses the keys that it trusts for all sources.
keyring=$(grep -oiP -m1 '^[^#]*signed-by[:=]\s*\K/[^\s\]]+' "${entry%:*}" || true)

echo "unpacking Debian 13's nextcloudcmd into $prefix" >&2
mkdir -p "$(dirname "$prefix")"
work=$(mktemp -d "$prefix.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/archives/partial" "$work/root"
echo "deb ${keyring:+[signed-by=$keyring]} $mirror trixie main" >"$work/sources.list"
# With an empty status file, apt downloads every dependency, down to the C library.
touch "$work/status"
options=(
    -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=/dev/null
    -o "Dir::State::Lists=$work/lists" -o "Dir::State::status=$work/status" -o "Dir::Cache=$work"
    -o "APT::Sandbox::User=$(id -un)"
)
apt-get "${options[@]}" update >&2
apt-get "${options[@]}" install --download-only --yes --no-install-recommends nextcloud-desktop-cmd >&2
for package in "$work"/archives/*.deb; do dpkg-deb --extract "$package" "$work/root"; done

cat >"$work/root/nextcloudcmd" <<'LAUNCHER'
#!/bin/sh
root=$(dirname "$0")
lib="$root/usr/lib/$(uname -m)-linux-gnu"
export QT_PLUGIN_PATH="$lib/qt6/plugins"
exec "$lib"/ld-linux-*.so.? --library-path "$lib:$lib/libproxy" "$root/usr/bin/nextcloudcmd" "$@"
LAUNCHER
chmod +x "$work/root/nextcloudcmd"
rm -rf "$prefix"
mv -T "$work/root" "$prefix"
