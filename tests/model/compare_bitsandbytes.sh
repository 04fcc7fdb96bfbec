#!/bin/sh
# Quantized bases beside bitsandbytes and gguf: compare_bitsandbytes.sh GRADMILL
# GM_PYTHON is a Python that has them, peft and transformers; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import bitsandbytes, gguf, peft, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import bitsandbytes, gguf, peft and transformers (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
TORCHDYNAMO_DISABLE=1 "$python" -B tests/model/compare_bitsandbytes.py "$1" "$folder"
