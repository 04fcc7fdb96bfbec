#!/bin/sh
# Runs compare.py, or SCRIPT: compare.sh PROGRAM [SCRIPT]. GM_PYTHON names another Python, such as one with transformers.
set -eu
python=${GM_PYTHON:-build-hub/bin/python}
if ! "$python" -c 'import tokenizers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import tokenizers (scripts/install-deps --lint)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" "tests/foundations/text/${2:-compare.py}" "$1" "$folder"
