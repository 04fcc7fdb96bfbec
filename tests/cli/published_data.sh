#!/bin/sh
# Runs published_data.py: published_data.sh GRADMILL LIBRARY
# GM_PYTHON names a Python with datasets and jsonschema. The test is skipped without one.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import importlib.util as u, sys
sys.exit(not (u.find_spec("datasets") and u.find_spec("jsonschema")))' 2>/dev/null; then
    echo "SKIPPED: $python has no datasets and jsonschema (GM_PYTHON names another one)"
    exit 77
fi
case $python in */*) python=$(cd "$(dirname "$python")" && pwd)/$(basename "$python") ;; esac
GRADMILL_LIBRARY=$(realpath "$2")
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export GRADMILL_LIBRARY PYTHONPATH="$sources/python" GRADMILL_THREADS=1
"$python" -B "$sources/tests/cli/published_data.py" "$gradmill"
