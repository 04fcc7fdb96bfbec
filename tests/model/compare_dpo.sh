#!/bin/sh
# DPO and packed steps beside TRL: compare_dpo.sh GRADMILL
# GM_PYTHON is a Python that has trl and peft; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import peft, trl' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft and trl (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/model/compare_dpo.py "$1" "$folder"
"$python" tests/model/compare_sft.py "$1" "$folder"
