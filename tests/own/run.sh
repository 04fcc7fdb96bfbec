#!/bin/sh
# run.sh SCRIPT GRADMILL [ARGUMENT]: runs a test of this folder in the clean environment of ../cli/lib.sh.
set -eu
command -v python3 >/dev/null || exit 77
script=$1
shift
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
shift
python3 -B "$sources/tests/own/$script" "$gradmill" "$@"
