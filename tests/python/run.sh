#!/bin/sh
# run.sh GRADMILL LIBRARY PYTEST_ARGUMENT...: tests the Python package of this checkout.
python=${GM_TEST_PYTHON:-build-python/bin/python}
[ -x "$python" ] || exit 77
GM_PROGRAM=$(realpath "$1")
GRADMILL_LIBRARY=$(realpath "$2")
shift 2
export GM_PROGRAM GRADMILL_LIBRARY PYTHONPATH="$PWD/python"
exec "$python" -m pytest -q -p no:cacheprovider "$@"
