#!/bin/sh
# compare_trl.sh LIBRARY PART GRADMILL: runs compare_trl.py with the package of this checkout. GM_PYTHON is a Python that has TRL.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import trl, peft' 2>/dev/null; then
    echo "SKIPPED: this needs trl and peft in $python (scripts/install-deps --all-tests)"
    exit 77
fi
GRADMILL_LIBRARY=$(realpath "$1")
export GRADMILL_LIBRARY PYTHONPATH="$PWD/python" TRL_EXPERIMENTAL_SILENCE=1
set +e
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$3"
broker_start --segments auto
operate credit "$dir/requester.key.pub" 1 >/dev/null
worker_start house
GRADMILL_BROKER=$address GRADMILL_BROKER_KEY=$dir/broker.key.pub GRADMILL_KEY=$dir/requester.key \
    "$python" tests/training/rollout/compare_trl.py "$2"
