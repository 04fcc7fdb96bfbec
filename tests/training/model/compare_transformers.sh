#!/bin/sh
# compare_transformers.sh MODEL_TOOL: compares every model family with transformers. GM_PYTHON names
# a Python that has transformers and torch. Without one the test is skipped.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import torch, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import torch and transformers (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/training/model/compare_transformers.py "$1" "$folder"
