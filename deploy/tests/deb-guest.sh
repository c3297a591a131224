# shellcheck shell=bash
# Runs inside the Debian root that deploy/tests/deb boots.
set -uo pipefail
# shellcheck source=deploy/tests/common.sh
. /check/common.sh
export DEBIAN_FRONTEND=noninteractive
config=/etc/holdfast/holdfast.toml
data=/var/lib/holdfast
object=/check/object
head -c 3000000 /dev/urandom >$object

main_pid() { systemctl show --property MainPID --value holdfast; }
is_ready() { holdfast ready; }
was_restarted() { [ "$(main_pid)" != "$1" ] && is_ready; }
restart() { systemctl restart holdfast && eventually is_ready; }
start() { systemctl enable --now holdfast && eventually is_ready; }
install_from() { apt-get install -y /check/"$1"/*.deb >/check/apt.log 2>&1 || { cat /check/apt.log && false; }; }
has_extras() {
    ls /usr/share/{man/man1/"$1".1.gz,bash-completion/completions/"$1",zsh/vendor-completions/_"$1",fish/vendor_completions.d/"$1".fish}
}
service_sees() { test -e "/proc/$(main_pid)/root$1"; }

check "the packages install" install_from old
check "the installation prints the start command" grep -q 'systemctl enable --now holdfast' /check/apt.log
check "the installation does not start the server" not systemctl is-active holdfast
check "the server is under 80 MB" is_small /usr/bin/holdfast
check "holdfast has a man page and completions" has_extras holdfast
check "hf has a man page and completions" has_extras hf
check "hf runs" hf --version
check "hf has a user unit" grep -qx 'ExecStart=/usr/bin/hf daemon' /usr/lib/systemd/user/hf.service
check "hf has a menu entry" grep -qx 'Exec=hf tray' /usr/share/applications/hf.desktop
check "the menu entry has its icon" test -s /usr/share/icons/hicolor/scalable/apps/holdfast.svg
check "the unit is valid" systemd-analyze verify --man=no --recursive-errors=no holdfast.service
check "the unit's exposure is at most 2.0" systemd-analyze security --threshold=20 holdfast.service
check "the example configuration has no warnings" sudo -u holdfast holdfast config check --strict --config $config

check "the server starts" start
if [ "$failures" -gt 0 ] && ! is_ready; then
    journalctl --unit holdfast --no-pager --lines 40
    exit 1
fi
read_keys $data/credentials.toml
check "it runs as holdfast" test "$(stat -c %U "/proc/$(main_pid)")" = holdfast
check "it creates a bucket" s3 first -X PUT
check "it stores an object" round_trip first/object $object
check "it serves the web app" serves_web_app
check "the setup link is in a file" grep -q '/setup#' $data/setup-link
check "holdfast status needs no options" eventually sudo -u holdfast holdfast status

pid=$(main_pid)
[ "$pid" -eq 0 ] || kill -9 "$pid"
check "it restarts after kill -9" eventually was_restarted "$pid"
check "the object survives kill -9" eventually has_object first/object $object

mkdir -p /mnt/disk /var/disk
mount --bind /var/disk /mnt/disk
for dir in /mnt/disk/holdfast /srv/holdfast; do
    install -d -o holdfast -g holdfast $dir
    printf '\n[[device]]\ndir = "%s"\n' $dir >>$config
done
check "it restarts with more devices" restart
check "it formats devices under /mnt and /srv" eventually ls /mnt/disk/holdfast/device.toml /srv/holdfast/device.toml
systemctl stop holdfast
umount /mnt/disk
check "it starts with a disk unmounted" restart
check "it reads with a disk unmounted" eventually has_object first/object $object
head -c 3000000 /dev/urandom >$object.2
check "it writes with a disk unmounted" eventually round_trip first/second $object.2
mount --bind /var/disk /mnt/disk
check "it sees a disk that is mounted late" service_sees /mnt/disk/holdfast/device.toml
systemctl stop holdfast
chmod 0 $data/devices/1
check "it starts with an unreadable device" restart
check "it reads with an unreadable device" eventually has_object first/object $object
chmod 700 $data/devices/1

pid=$(main_pid)
check "the packages upgrade" install_from new
check "the upgrade restarts the server" eventually was_restarted "$pid"
check "the upgrade keeps the configuration" grep -q /srv/holdfast $config
check "the upgrade keeps the object" eventually has_object first/object $object

journalctl --sync
journalctl --unit holdfast --no-pager --all >/check/journal
check "the journal has no secret" has_no_secret /check/journal

check "the packages are purged" apt-get purge -y holdfast holdfast-hf
check "the purge stops the server" not systemctl is-active holdfast
check "the purge keeps the data" ls $data/{meta,credentials.toml,devices/1/device.toml} /srv/holdfast/device.toml

[ "$failures" -eq 0 ] || { tail -n 30 /check/journal && exit 1; }
touch /check/passed
