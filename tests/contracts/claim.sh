#!/bin/sh
# Tests a payout from end to end: a worker earns and registers an address, the operator settles, and
# any wallet claims the tokens.
# shellcheck source=tests/contracts/python.sh
. "$(dirname "$0")/python.sh"
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../e2e/market.sh"
market_open "$1"

field() { "$python" -c 'import json, sys; print(eval(sys.argv[2], json.load(open(sys.argv[1]))))' "$1" "$2"; }

rpc() { # METHOD PARAMS: what the chain answers
    "$python" - "$url" "$1" "$2" <<'PY'
import json, sys, urllib.request
ask = {"jsonrpc": "2.0", "id": 1, "method": sys.argv[2], "params": json.loads(sys.argv[3])}
with urllib.request.urlopen(sys.argv[1], json.dumps(ask).encode()) as reply:
    said = json.load(reply)
print(said["result"] if "result" in said else said["error"])
PY
}

balance_of() { # ADDRESS
    address_hex=$(printf %s "${1#0x}" | tr A-F a-f)
    printf '%d\n' "$(rpc eth_call "[{\"to\":\"$token\",\"data\":\"0x70a08231000000000000000000000000$address_hex\"},\"latest\"]")"
}

chain_ready() { [ -s "$dir/chain.json" ]; }
has_pay() { [ "$(account_of a free)" != 0 ]; }

mkfifo "$dir/chain.end"
"$python" tests/contracts/evm.py 3 <"$dir/chain.end" >"$dir/chain.json" 2>"$dir/chain.log" &
echo $! >"$dir/chain.pid"
exec 9>"$dir/chain.end"
until_true chain_ready
url=$(field "$dir/chain.json" url)
token=$(field "$dir/chain.json" token)
payout=$(field "$dir/chain.json" payout)
home=$(field "$dir/chain.json" 'accounts[6]')

# The job has more tasks than escrow holds back, so that some pay is released at once.
job_write long 12 8 0
broker_start --price 1000000 --fee 10% --pays-on "8453:$payout:6:$token" --notice 0 --replay-first 0 \
    --burn 50% --fee-to-bonds 30%
worker_start house
worker_start a
operate credit "$dir/requester.key.pub" 1000 >/dev/null || fail "no credits came in"
job=$(ask submit "$dir/long.json" --budget 1000 --json 2>"$dir/told.txt" | text_field job)
[ -n "$job" ] || fail "no job was submitted: $(cat "$dir/told.txt")"
job_wait
until_true has_pay

as_worker() {
    verb=$1
    shift
    "$gradmill" "$verb" "$@" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/a.key"
}

refused() { # EXIT_CODE TEXT COMMAND...
    wanted=$1 text=$2 code=0
    shift 2
    "$@" >"$dir/said.txt" 2>&1 || code=$?
    [ "$code" = "$wanted" ] || fail "$*: exit code $code, $(cat "$dir/said.txt")"
    grep -q "$text" "$dir/said.txt" || fail "$*: $(cat "$dir/said.txt")"
}

# The worker puts up a stake, which stays locked for a while after it asks to withdraw it.
refused 7 'credits are available, not' as_worker bond 1000000
as_worker bond 0.0001 >/dev/null || fail "no bond was taken"
as_worker bond 0.0001 --back >/dev/null || fail "no notice was taken"
as_worker account >"$dir/account.txt" || fail "no account"
grep -q 'a stake of 0.0001 credits, of which 0.0001 credits are returned on 20' "$dir/account.txt" || fail "it says: $(cat "$dir/account.txt")"

wrong=$(printf %s "$home" | tr abcdef ABCDEF | sed 's/^0X/0x/;s/A/a/')
refused 3 'mistyped' as_worker payout "$wrong" --chain 8453
refused 7 'does not pay out on that chain' as_worker payout "$home" --chain 1
as_worker payout "$home" --chain 8453 >/dev/null || fail "no address was taken"
due=$(account_of a free)
as_worker account >"$dir/account.txt" || fail "no account"
grep -q "paid to $home on chain 8453: $due credits due" "$dir/account.txt" || fail "it says: $(cat "$dir/account.txt")"

refused 7 'only the operator' as_worker settle --out "$dir/stolen"
operate settle --out "$dir/settled" --json >"$dir/settled.json" || fail "nothing was settled"
operate settle --out "$dir/again" --json >/dev/null || fail "it cannot be asked for again"
diff -r "$dir/settled" "$dir/again" || fail "two settlements of one day differ"
[ "$(account_of a free)" = 0 ] || fail "what was paid out is still there"
claim=$(field "$dir/settled.json" folder)/$home.json

refused 7 'a different settlement' "$gradmill" claim "$claim" --rpc "$url"
[ -z "$(rpc test_send "[0,\"$payout\",\"$(field "$dir/settled.json" data)\"]")" ] || fail "the contract refused the root"
refused 6 'can be claimed from' "$gradmill" claim "$claim" --rpc "$url"
rpc test_later '[259201]' >/dev/null
refused 2 'a URL on standard input' "$gradmill" claim "$claim" --rpc - </dev/null
echo "$url" | "$gradmill" claim "$claim" --rpc - --json >"$dir/claim.json" || fail "no claim"
data=$(field "$dir/claim.json" data)
[ -z "$(rpc test_send "[4,\"$(field "$dir/claim.json" to)\",\"$data\"]")" ] || fail "the contract refused the claim"
"$gradmill" claim "$claim" --rpc "$url" >"$dir/said.txt" || fail "a claim that is done is no fault"
grep -q ' 0 due' "$dir/said.txt" || fail "it says: $(cat "$dir/said.txt")"
all=$("$python" -c 'import sys; from decimal import Decimal; print(int(Decimal(sys.argv[1]) * 10**6))' "$due")
[ "$(balance_of "$home")" = "$all" ] || fail "the address has $(balance_of "$home"), not $all"
exec 9>&-
say "ok: $due credits went to a chain"
