#!/bin/sh
# Compares the metrics of `gradmill eval` with those of transformers and PEFT: compare_eval.sh
# GRADMILL
# GM_PYTHON names a Python with peft, torch and transformers. The test is skipped without one.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import importlib.util as u
assert all(map(u.find_spec, ["peft", "torch", "transformers"]))' 2>/dev/null; then
    echo "SKIPPED: $python lacks peft, torch or transformers (GM_PYTHON names another one)"
    exit 77
fi
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
HF_HUB_OFFLINE=1 GRADMILL_THREADS=1 "$python" -B "$sources/tests/cli/compare_eval.py" "$gradmill"
