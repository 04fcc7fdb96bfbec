#!/bin/sh
# Debian's own Python has the module: logind.sh PROGRAM
command -v dbus-daemon >/dev/null && /usr/bin/python3 -c 'import dbusmock' 2>/dev/null || exit 77
exec /usr/bin/python3 tests/limits/logind.py "$1"
