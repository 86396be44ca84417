#!/bin/sh
set -e

# An upgrade runs this script too. For a removal, dpkg passes "remove" and rpm passes 0.
[ "$1" = remove ] || [ "$1" = 0 ] || exit 0

for unit in flotilla-restart flotilla-backup-check.timer flotilla-backup-check flotilla-backup flotilla-standby \
	flotilla-server flotilla-gateway flotilla-store flotilla-scheduler; do
	if [ -d /run/systemd/system ]; then
		systemctl stop $unit || true
	fi
	if command -v systemctl >/dev/null; then
		systemctl --no-reload disable $unit || true
	fi
done
