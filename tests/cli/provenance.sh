#!/bin/sh
# Runs test classes of provenance.py in the clean environment that lib.sh sets up: provenance.sh
# GRADMILL CLASS...
set -eu
command -v python3 >/dev/null || exit 77
if [ "$2" = InToto ] && [ ! -x build-in-toto/bin/python ]; then
    echo "SKIPPED: build-in-toto/ is missing (scripts/install-deps --all-tests)"
    exit 77
fi
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
shift
GM_PROGRAM=$gradmill GRADMILL_THREADS=1 python3 -B "$sources/tests/cli/provenance.py" "$@"
