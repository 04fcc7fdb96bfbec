#!/bin/sh
# Runs compare_records.py: compare_records.sh RECORD_TOKENS [its options]
# GM_PYTHON names a Python with transformers and trl. The test is skipped without one.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import importlib.util as u, sys
sys.exit(not (u.find_spec("trl") and u.find_spec("transformers")))' 2>/dev/null; then
    echo "SKIPPED: $python has no transformers and trl (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$python" tests/training/data/compare_records.py "$folder" "$@"
