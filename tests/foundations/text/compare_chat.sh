#!/bin/sh
# Runs compare_chat.py: compare_chat.sh CHAT_TOKENS [MODEL_FOLDER END_OF_TURN]...
# GM_PYTHON is a Python that has transformers and trl; skipped where there is none.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'from importlib.util import find_spec
raise SystemExit(not all(map(find_spec, ["transformers", "trl"])))' 2>/dev/null; then
    echo "SKIPPED: $python lacks transformers or trl (GM_PYTHON names another one)"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
program=$1
shift
"$python" -B tests/foundations/text/compare_chat.py "$program" "$folder" "$@"
