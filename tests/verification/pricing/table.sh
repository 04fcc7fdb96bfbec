#!/bin/sh
# Runs table.py in a folder of its own.
#
#   table.sh GRADMILL MADE-REPORT
set -eu
made_report=$(realpath "$2")
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
python3 "$sources/tests/verification/pricing/table.py" "$gradmill" "$made_report"
