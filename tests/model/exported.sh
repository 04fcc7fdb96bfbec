#!/bin/sh
# The stored jobs of exported models.
#
#   exported.sh GRADMILL   holds them to what was recorded from PyTorch, and needs no PyTorch
#   exported.sh --again    computes the records again; GM_PYTHON is a Python that has torch
set -eu
if [ "$1" != --again ]; then
    command -v python3 >/dev/null || { echo "python3 is missing"; exit 77; }
    exec python3 -B tests/model/compare_exported.py "$1"
fi
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import safetensors, torch' 2>/dev/null; then
    echo "SKIPPED: $python cannot import safetensors and torch (GM_PYTHON names another one)"
    exit 77
fi
exec "$python" tests/model/record_exported.py check
