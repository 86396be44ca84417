#!/bin/sh
# This script starts and restarts nothing, because a cluster is upgraded one process at a time.
set -e

getent group flotilla >/dev/null || groupadd --system flotilla
getent passwd flotilla >/dev/null ||
	useradd --system --gid flotilla --home-dir /var/lib/flotilla --no-create-home --shell /usr/sbin/nologin flotilla

# The directory is not among the package's files, so that no package manager removes it.
[ -e /var/lib/flotilla ] || install -d -m 0750 -o flotilla -g flotilla /var/lib/flotilla

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
