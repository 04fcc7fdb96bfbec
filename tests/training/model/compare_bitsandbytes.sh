#!/bin/sh
# compare_bitsandbytes.sh GRADMILL: compares quantized base models with bitsandbytes and gguf.
# GM_PYTHON names a Python that has those, peft and transformers. Without one the test is skipped.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import bitsandbytes, gguf, peft, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import bitsandbytes, gguf, peft and transformers (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
TORCHDYNAMO_DISABLE=1 "$python" -B tests/training/model/compare_bitsandbytes.py "$1" "$folder"
