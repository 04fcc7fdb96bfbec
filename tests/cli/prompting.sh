#!/bin/sh
# Runs prompting.py in the clean environment that lib.sh sets up.
set -eu
command -v python3 >/dev/null || exit 77
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
GRADMILL_THREADS=1 python3 -B "$sources/tests/cli/prompting.py" "$gradmill"
