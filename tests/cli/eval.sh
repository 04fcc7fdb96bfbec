#!/bin/sh
# eval.sh GRADMILL [SCRIPT]: runs eval.py or that script, in the clean environment of this folder's.
set -eu
command -v python3 >/dev/null || exit 77
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
GRADMILL_THREADS=1 python3 -B "$sources/tests/cli/${2:-eval.py}" "$gradmill"
