#!/bin/sh
# with_transformers.sh SCRIPT GRADMILL [FILE]: runs a Python script of this folder, passing it
# gradmill and an empty folder. GM_PYTHON names a Python that has transformers and torch. The test
# is skipped without one, or if FILE does not exist.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import torch, transformers' 2>/dev/null || [ ! -e "${3:-.}" ]; then
    echo "SKIPPED: this needs torch and transformers in $python ${3:+and $3 }(scripts/install-deps --all-tests)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" "tests/training/model/$1" "$2" "$folder"
