#!/bin/sh
# Gradients and loss curves against PyTorch in float64: compare_torch.sh MODEL_TOOL
# GM_PYTHON is a Python that has torch; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import torch' 2>/dev/null; then
    echo "SKIPPED: $python cannot import torch"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/training/model/compare_torch.py self "$1" "$folder"
