#!/bin/sh
# Follows docs/guides/operate-a-broker.md with a shorter job. The weights must match those of local
# training, the invited worker must be paid from the buyer's credits, and a broker restored from the
# backup must have the job and the accounts.
# shellcheck source=tests/guides/servers.sh
. tests/guides/servers.sh
if ! command -v curl >/dev/null || ! /sbin/ldconfig -p | grep -q libmicrohttpd; then
    say "skipped: the status page needs curl and libmicrohttpd"
    exit 77
fi
servers_open "$1"
sed -i 's/"steps": 200/"steps": 8/; s/"warmup": 20/"warmup": 2/; s/"seq": 128/"seq": 32/' \
    "$dir/examples/bytes-gpt/job.json"

# Prints the status page's URL from the broker's log, since the system picks its port.
page_url() { sed -n 's,^status page at \(.*\)/?token=.*,\1,p' broker.log; }
# shellcheck disable=SC2016 # the guide's shell expands it
servers_follow docs/guides/operate-a-broker.md 's,http://127.0.0.1:7780,$(page_url),; s/:7780/:0/'

cd "$dir/market" || exit 1
gradmill train bytes-gpt/job.json --out alone --threads 1 >alone.txt 2>&1 || fail "training alone ended with $?"
cmp alone/model.safetensors model/model.safetensors || fail "the weights differ from those of training alone"
grep -q '^gradmill_blob_bytes_total' metrics.txt || fail "the status page's port served no metrics"

export GRADMILL_BROKER="$address" GRADMILL_BROKER_KEY=broker.key.pub
start server1 broker --key broker.key --house trusted.key.pub --dir broker --listen "$address" \
    --price 0.02 --fee 1.5%
ln -sf "$dir/server1.log" broker.log
until_true listens
gradmill fetch first --out again --key buyer.key >/dev/null ||
    fail "the restored broker has lost the job"
cmp again/model.safetensors model/model.safetensors || fail "the restored broker has other weights"

balance() { gradmill account --key "$1" --json | sed -n 1p | text_field "$2"; }
free=$(balance buyer.key free)
held=$(balance provider.key held)
awk -v free="$free" -v held="$held" 'BEGIN { exit !(free > 9 && held > 0 && free + held <= 10) }' ||
    fail "of 10 credits the buyer has $free, and the provider $held in escrow"
finish TERM server1
