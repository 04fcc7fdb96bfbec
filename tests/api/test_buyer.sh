#!/bin/sh
# Tests the library's buyer calls (buyer.c) against a real broker: submitting without credits,
# repeating a job id, and watching a job across a broker restart.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../e2e/market.sh"
market_open "$1"
program=$2
export XDG_CONFIG_HOME="$dir/home"

buyer() { # PHASE JOB [DIR]
    phase=$1
    shift
    "$program" "$phase" "$line" "$@" 2>"$dir/$phase.log"
}
priced() { broker_start --price 1000 --currency pearls; }

job_write job 12 1 0
sed -i 's/"dropout": 0,/& "eval_every": 4,/' "$dir/job.json"
priced
worker_start house
line="broker $(key_hex broker) at $address"
buyer poor "$dir/job.json" || fail "without credits"
[ ! -e "$dir/home/gradmill/config.json" ] || fail "a config file was written"
finish TERM house

operate credit "$dir/home/gradmill/user.key.pub" 12 >/dev/null || fail "no credits for the new key"
job=$(buyer submit "$dir/job.json") || fail "the first submission"
[ "$(buyer submit "$dir/job.json")" = "$job" ] || fail "the same id gave another job"
[ "$(account_of home/gradmill/user free)" = 7 ] || fail "the budget was not taken exactly once"

buyer watch "$job" "$dir/fetched" >"$dir/watched.txt" &
echo $! >"$dir/watch.pid"
until_true grep -qs '"event":"status"' "$dir/watch.log"
finish KILL broker
priced
worker_start house
wait "$(pid_of watch)" || fail "the watch"

"$gradmill" train "$dir/job.json" --out "$dir/local" --threads 1 --json >"$dir/local.txt" || fail "train"
expected="$(tail -n 1 "$dir/local.txt" | text_field params) $(grep -c validation "$dir/local/log.jsonl")"
[ "$(cat "$dir/watched.txt")" = "$expected" ] || fail "$(cat "$dir/watched.txt") is not $expected"
[ "$(buyer watch "$job" "$dir/late")" = "$expected" ] || fail "a late watch saw something else"
