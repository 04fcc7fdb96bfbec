#!/bin/sh
# Tests against gradients that were recorded from transformers and PEFT.
#
#   recorded.sh GRADMILL   compares Gradmill's with them, and needs no PyTorch
#   recorded.sh --again    recomputes them; GM_PYTHON must have peft, transformers and torch
set -eu
if [ "$1" != --again ]; then
    command -v python3 >/dev/null || { echo "python3 is missing"; exit 77; }
    exec python3 tests/training/model/compare_recorded.py "$1"
fi
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import peft, torch, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft, torch and transformers (GM_PYTHON names another one)"
    exit 77
fi
exec "$python" tests/training/model/record_gradients.py check
