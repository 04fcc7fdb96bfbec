#!/bin/sh
# compare_tools.sh LIBRARY PART: runs compare_tools.py with the package of this checkout. GM_PYTHON is a Python that has TRL.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import trl, peft' 2>/dev/null; then
    echo "SKIPPED: this needs trl and peft in $python (scripts/install-deps --all-tests)"
    exit 77
fi
GRADMILL_LIBRARY=$(realpath "$1")
export GRADMILL_LIBRARY PYTHONPATH="$PWD/python"
exec "$python" tests/training/rollout/compare_tools.py "$2"
