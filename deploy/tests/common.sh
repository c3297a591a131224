# shellcheck shell=bash
# Helpers for the checks of the Debian package and the image.

failures=0

check() { # description, command
    local description=$1 output
    shift
    if output=$("$@" 2>&1); then
        echo "ok    $description"
    else
        echo "FAIL  $description"
        echo "$output" | tail -n 20
        failures=$((failures + 1))
    fi
}

not() { ! "$@"; }

eventually() { # command; retries it for a minute
    local deadline=$((SECONDS + 60))
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.5
    done
}

# Checks need root. Keeps the variables that choose the binaries and the cache.
become_root() {
    [ "$(id -u)" -eq 0 ] ||
        exec sudo XDG_CACHE_HOME="${XDG_CACHE_HOME:-$HOME/.cache}" HOLDFAST_BIN_DIR="${HOLDFAST_BIN_DIR:-}" "$0"
}

package() { # repository, format, output directory
    HOLDFAST_BIN_DIR=${HOLDFAST_BIN_DIR:-$1/target/release} HOLDFAST_DIST_DIR=$3 HOLDFAST_DIST_LEVEL=1 \
        "$1/deploy/dist.sh" "$2" >/dev/null
}

# A check can redefine this to enter the server's network namespace.
in_network() { "$@"; }

http() { in_network curl --silent --show-error --fail --noproxy '*' --max-time 30 "$@"; }

read_keys() { # credentials.toml
    access_key=$(sed -n 's/^access_key = "\(.*\)"/\1/p' "$1")
    secret_key=$(sed -n 's/^secret_key = "\(.*\)"/\1/p' "$1")
}

s3() { # path, options for curl
    http --aws-sigv4 aws:amz:us-east-1:s3 --user "$access_key:$secret_key" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        "http://127.0.0.1:9000/$1" "${@:2}"
}

has_object() { s3 "$1" | cmp - "$2"; } # path, file

round_trip() { s3 "$1" --upload-file "$2" && has_object "$1" "$2"; } # path, file

serves_web_app() {
    local script
    script=$(http --compressed -H 'accept: text/html' http://127.0.0.1:9003/ | grep -oP 'src="\K/[^"]+\.js' | sed -n 1p)
    [ -n "$script" ] && http --compressed --output /dev/null "http://127.0.0.1:9003$script"
}

has_no_secret() { # log file, which must show that the server started
    grep -q 'ready s3=' "$1" && [ -n "$secret_key" ] && ! grep -qF -e "$secret_key" -e '/setup#' "$1"
}

is_small() { [ "$(stat -c %s "$1")" -lt 80000000 ]; }
