#!/bin/sh
# Tests which claims the payout contract pays and which it refuses: payout.sh GRADMILL LEDGER
set -eu
# shellcheck source=tests/contracts/python.sh
. tests/contracts/python.sh
exec "$python" tests/contracts/payout.py "$@"
