#!/bin/sh
# The broker's reply to a ledger command is lost, while a broker of another partition is reachable.
# The command must say that its outcome is unknown, and neither its retries nor a repetition with
# the same id may book it again.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/../roles/broker/postgres_server.sh"
command -v python3 >/dev/null || exit 77
market_open "$1"
trap 'result=$?; postgres_stop immediate; (exit $result); market_close' EXIT
postgres_start "$dir"

port_next() {
    port=$((port + 2))
    while port_taken "$port"; do
        port=$((port + 2))
    done
}

# No broker announces the first partition's address, so that a client cannot bypass the relay.
partition_start() { # NAME ADDRESS
    start "$1" broker --open --listen "$2" --others "$two" --key "$dir/broker.key" --price 1 --json \
        --house "$dir/house.key.pub" --store "$postgres_url" --desks 2 --dir "$dir/broker" --log "$dir/$1-log"
    until_true grep -q '"event":"ready"' "$dir/$1.log"
}

has() { [ "$(account_of requester free)" = "$1" ] || fail "$(account_of requester free) credits, not $1"; }
credit() { operate credit "$dir/requester.key.pub" "$@" >/dev/null 2>"$dir/told.txt"; }

first_port=$port
one=tcp://127.0.0.1:$port
port_next
two=tcp://127.0.0.1:$port
partition_start one "$one"
partition_start two "$two"
port_next

# This script succeeds once the credit is booked, which makes the relay drop the reply.
cat >"$dir/booked.sh" <<END
"$gradmill" account "$dir/requester.key.pub" --broker "$one,$two" --broker-key "$dir/broker.key.pub" \
    --key "$dir/broker.key" | grep -q invoice
END
python3 "$(dirname "$0")/relay.py" "$port" "$first_port" sh "$dir/booked.sh" >"$dir/relay.log" &
echo $! >"$dir/relay.pid"
until_true grep -q ready "$dir/relay.log"

address=tcp://127.0.0.1:$port,$two
credit 250 --note "invoice 17" && fail "it was answered: $(cat "$dir/told.txt")"
grep -q 'the outcome is unknown' "$dir/told.txt" || fail "it says: $(cat "$dir/told.txt")"
id=$(sed -n 's/.*repeat the command with --id \([0-9a-f]*\).*/\1/p' "$dir/told.txt")
for address in "$two,$one" "$one,$two"; do
    credit 250 --note "invoice 17" --id "$id" || fail "no repetition: $(cat "$dir/told.txt")"
    has 250
done
say "ok: a lost answer booked once"

job_write paid 6 2 0.2
for address in "$two,$one" "$one,$two"; do
    for id in a b c d; do
        credit 1 --id $id || fail "no credit: $(cat "$dir/told.txt")"
    done
    job=$(ask submit "$dir/paid.json" --budget 10 --id job --json | text_field job)
    ask budget "$job" 4 --id more >/dev/null || fail "no budget"
done
has 240
say "ok: an id books once, whichever partition answers first"

# `bond` (staking) runs at the partition that receives it. The first attempt is refused after it has
# claimed its id there, so the other partition must refuse that id.
address=$one,$two
ask bond 1 --id stake 2>"$dir/told.txt" && fail "a key without earnings put up a stake"
grep -q 'has earned' "$dir/told.txt" || fail "it says: $(cat "$dir/told.txt")"
address=$two,$one
ask bond 1 --id stake 2>"$dir/told.txt" && fail "the second bond was booked"
grep -q 'has sent this id to partition 1' "$dir/told.txt" || fail "it says: $(cat "$dir/told.txt")"
say "ok: an id goes to one partition at a time"
