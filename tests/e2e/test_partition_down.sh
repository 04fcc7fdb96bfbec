#!/bin/sh
# While one of two partitions has no broker, each job is still listed only once, and no command
# passes off a partial answer as complete. A buyer who has joined with one address still reaches the
# other broker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/../roles/broker/postgres_server.sh"
market_open "$1"
trap 'result=$?; postgres_stop immediate; (exit $result); market_close' EXIT
postgres_start "$dir"
export XDG_CONFIG_HOME="$dir/config"
port=$((port + 1))
while port_taken $port; do port=$((port + 1)); done
first=$address second=tcp://127.0.0.1:$port

desk_start() { # NAME ADDRESS
    start "$1" broker --open --listen "$2" --key "$dir/broker.key" --house "$dir/house.key.pub" --json --dir "$dir/broker" \
        --store "$postgres_url" --desks 2 --standby --others "$first,$second"
    until_true grep -q '"event":"ready"' "$dir/$1.log"
}
desk_start one "$first"
desk_start two "$second"
until_true grep -q 'a broker serves partition 2' "$dir/one.log"
operate invite --role buyer 2>/dev/null | grep -q "$first,$second" || fail "an invitation names only one broker"
"$gradmill" join "broker $(key_hex broker) at $first" >/dev/null || fail "the buyer cannot join"
job_write job 10 1 0
for name in a b; do
    "$gradmill" submit "$dir/job.json" --workers any --set name=$name >/dev/null 2>&1 || fail "$name was not submitted"
done
[ "$("$gradmill" status --json | wc -l)" -eq 2 ] || fail "not both jobs are listed"

finish KILL one
for command in 'status --json' 'cancel --all' offers; do
    # shellcheck disable=SC2086 # words
    ! "$gradmill" $command >"$dir/list.log" 2>"$dir/said.log" || fail "$command succeeds without partition 1"
    grep -q 'no broker serves partition 1' "$dir/said.log" || fail "$command does not name the partition"
    [ "$command" = offers ] || [ "$(wc -l <"$dir/list.log")" -eq 1 ] || fail "$command does not show the other job once"
done

reachable=$("$gradmill" status --json 2>/dev/null | text_field job)
timeout 60 "$gradmill" fetch "$reachable" --step 7 --out "$dir/none" && code=0 || code=$?
[ "$code" -eq 4 ] || fail "a final refusal has ended with $code"
start waiting status a --wait
until_true grep -q 'retrying: no broker serves' "$dir/waiting.log"
say "ok: the missing partition is named, by a broker whose address the buyer has learned"
