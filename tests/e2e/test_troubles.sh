#!/bin/sh
# Tests every long-running command against every kind of temporary failure (troubles.py). The test
# needs root to mount small disks.
#   test_troubles.sh GRADMILL LIBRARY WRONG-CLOCK [TROUBLE...]
# shellcheck source=tests/e2e/pair.sh
. "$(dirname "$0")/pair.sh"
unshare --mount true 2>/dev/null || exit 77
market_open "$(realpath "$1")"
trap pair_close EXIT
postgres_start "$dir"
job_write job 2 1 0
GRADMILL_LIBRARY=$(realpath "$2") clock=$(realpath "$3")
shift 3
export GRADMILL_LIBRARY PYTHONPATH="$PWD/python" PYTHONDONTWRITEBYTECODE=1
unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy HF_HUB_CACHE HF_HUB_OFFLINE
unshare --mount python3 tests/e2e/troubles.py "$gradmill" "$dir" "$port" "$postgres_url" "$clock" "$@" ||
    fail "a command has not outlasted its trouble"
