#!/bin/sh
# Qwen3.5 and vision towers beside transformers and PEFT: compare_qwen35.sh GRADMILL
# GM_PYTHON is a Python that has peft, transformers and torch; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import peft, torch, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft, torch and transformers (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/model/compare_qwen35.py "$1" "$folder"
