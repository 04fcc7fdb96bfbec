#!/bin/sh
# compare_dpo.sh GRADMILL: compares DPO and packed training steps with TRL. GM_PYTHON names a Python
# that has trl and peft. Without one the test is skipped.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import peft, trl' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft and trl (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/training/model/compare_dpo.py "$1" "$folder"
"$python" tests/training/model/compare_sft.py "$1" "$folder"
