#!/bin/sh
# Runs modal_launcher.py where Modal's client is installed.
set -eu
[ -x build-modal/bin/python ] || { echo "SKIPPED: scripts/install-deps --all-tests installs modal" && exit 77; }
exec build-modal/bin/python -B tests/cli/modal_launcher.py
