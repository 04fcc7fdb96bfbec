#!/bin/sh
# What workers keep of a real job is read by others' readers of CBOR, COSE and BLAKE3:
# every token, and what they say of each other.
. "$(dirname "$0")/market.sh"
python=/usr/bin/python3
export PYTHONDONTWRITEBYTECODE=1
reader=$(dirname "$0")/../foundations/trust/foreign/check.py
"$python" -c 'import cbor2, cryptography' 2>/dev/null && command -v b3sum >/dev/null || {
    echo "skipped: python3-cbor2, python3-cryptography or b3sum is missing"
    exit 77
}
market_open "$1"

job_write foreign 4 2 0.5
train_alone foreign
broker_start
worker_start house
worker_start w
job_until foreign has_tokens w verdict
finish TERM w
for worker in w house; do
    tokens_unpack $worker
    "$python" "$reader" tokens "$dir/$worker.tokens" "$dir/broker.key.pub" || fail "the tokens of $worker"
done
