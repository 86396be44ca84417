#!/bin/sh
# The data, the logs and the user who owns them stay, even after a purge.
set -e

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
