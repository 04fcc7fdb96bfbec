#!/bin/sh
# compare_jinja.sh TEXT_JINJA_RENDER [OPTION...]: compares the Jinja interpreter with transformers.
# GM_PYTHON names a Python that has jinja2, transformers and trl. Without one the test is skipped.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'from importlib.util import find_spec
raise SystemExit(not all(map(find_spec, ["jinja2", "transformers", "trl"])))' 2>/dev/null; then
    echo "SKIPPED: $python lacks jinja2, transformers or trl (GM_PYTHON names another one)"
    exit 77
fi
exec "$python" tests/foundations/text/compare_jinja.py "$@"
