#!/bin/sh
# compare_peft.sh GRADMILL: compares LoRA adapters with PEFT's. GM_PYTHON names a Python that has
# peft, transformers and torch. Without one the test is skipped.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import peft, torch, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft, torch and transformers (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/training/model/compare_peft.py "$1" "$folder"
