#!/bin/sh
# with_transformers.sh SCRIPT GRADMILL [FILE]: runs a script of this folder with the program and an empty folder.
# GM_PYTHON is a Python that has transformers and torch; skipped where there is none, or without FILE.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import torch, transformers' 2>/dev/null || [ ! -e "${3:-.}" ]; then
    echo "SKIPPED: this needs torch and transformers in $python ${3:+and $3 }(scripts/install-deps --all-tests)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" "tests/model/$1" "$2" "$folder"
