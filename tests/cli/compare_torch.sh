#!/bin/sh
# The program's gradients and loss curves against PyTorch in float64: compare_torch.sh GRADMILL
# GM_PYTHON is a Python that has torch; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import torch' 2>/dev/null; then
    echo "SKIPPED: $python cannot import torch"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/cli/compare_torch.py "$1" "$folder"
