#!/usr/bin/env bash
# Runs a test command in Debian 12 on a hosted Ubuntu runner. Usage: .github/run-tests.sh COMMAND...
set -euo pipefail
cd "$(dirname "$0")/.."
[ "${RUNNER_ENVIRONMENT:-}" = github-hosted ] || { echo "error: $0 deletes system directories, so it runs only on a hosted runner" >&2 && exit 2; }

# The builds and the tests need the space of the runner's preinstalled tools.
sudo rm -rf /opt/hostedtoolcache /usr/local/.ghcup /usr/local/lib/android /usr/share/dotnet /usr/share/swift
docker image prune --all --force >/dev/null
df --human-readable .

docker build --tag holdfast-ci .github
# The tests create namespaces, mounts and loop devices. The volume keeps their data off the container's overlay file system.
exec docker run --rm --init --privileged --volume /dev:/dev --volume /tmp --volume "$PWD:/holdfast" holdfast-ci "$@"
