#!/bin/sh
# Runs version_2.py in the clean environment that lib.sh sets up.
set -eu
command -v python3 >/dev/null || exit 77
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
GRADMILL_THREADS=1 python3 -B "$sources/tests/cli/version_2.py" "$gradmill"
