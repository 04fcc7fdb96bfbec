#!/bin/sh
# Tests the stored jobs of models exported from PyTorch.
#
#   exported.sh GRADMILL   compares them with results recorded from PyTorch, without PyTorch
#   exported.sh --again    recomputes those results; GM_PYTHON names a Python that has torch
set -eu
if [ "$1" != --again ]; then
    command -v python3 >/dev/null || { echo "python3 is missing"; exit 77; }
    exec python3 -B tests/training/model/compare_exported.py "$1"
fi
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import safetensors, torch' 2>/dev/null; then
    echo "SKIPPED: $python cannot import safetensors and torch (GM_PYTHON names another one)"
    exit 77
fi
exec "$python" tests/training/model/record_exported.py check
