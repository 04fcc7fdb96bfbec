#!/bin/sh
# Tests the commands for terms, members and accounts, with terms that two operators must sign. No
# failure may go unreported.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

# ends CODE WORDS COMMAND...: the command must exit with CODE and print WORDS on standard error. Its
# standard output is passed on.
ends() {
    expected=$1 words=$2 got=0
    shift 2
    "$@" 2>"$dir/said.txt" || got=$?
    [ "$got" -eq "$expected" ] && grep -q -e "$words" "$dir/said.txt" && return 0
    fail "$*: exit code $got: $(cat "$dir/said.txt")"
}
sign() { "$gradmill" terms --sign --broker "$address" --broker-key "$dir/broker.key.pub" --key "$@"; }

old_token=solana:EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v:6 new_token=solana:So11111111111111111111111111111111111111112:9
for name in one two; do key_make $name; done
operators="--operator $dir/one.key.pub --operator $dir/two.key.pub --operators-needed 2"
# shellcheck disable=SC2086 # the words are options
broker_start --price 1 $operators --pays-on $old_token
finish TERM broker
# shellcheck disable=SC2086
broker_start --price 2 $operators --pays-on $new_token
ask terms --json | grep -q '"next":null,"signatures_lacking":2,.*"proposed":{"kind"' || fail "nothing is proposed"
sign "$dir/one.key" | tail -n 1 | grep -qx signed || fail "the first operator cannot sign"
sign "$dir/two.key" --json | grep -q '"signed":true' || fail "the second is not told that it has signed"
announced() { ask terms | grep -q '^next .*: 2 credits per TFLOPS-hour'; }
until_true announced
ask terms | grep -q "^payouts  on chain $old_token " || fail "the terms do not name the token"
ask terms | grep -q "payouts will be on chain $new_token " || fail "the change of the token is not announced"
sign "$dir/one.key" --json | grep -q '"signed":false' || fail "a signature is claimed, although nothing is proposed"

# An invitation is shown only once, so failing to print it must be an error.
ends 4 'standard output' operate invite >/dev/full

# `account` must stop reading the statement once its output cannot be written.
for _ in $(seq 60); do operate credit "$dir/requester.key.pub" 1 >/dev/null 2>&1 || fail "no credit"; done
ends 4 'standard output' ask account --json --keep "$dir/kept" >/dev/full
[ ! -e "$dir/kept/60.cose" ] || fail "the statement went on without a reader"
ask account --keep "$dir/kept" >/dev/null
[ -e "$dir/kept/60.cose" ] || fail "the entries are not kept"

# With --dir, the worker's folder decides how to reach the broker, and environment variables are
# ignored.
worker_start lender --json
until_true worker_ready lender
GRADMILL_PROXY=ftp://unusable "$gradmill" account --dir "$dir/lender" >/dev/null || fail "a variable overrides --dir"

export XDG_CONFIG_HOME="$dir/config"
ends 2 'a REPORT or a broker is needed' "$gradmill" price
mkdir -p "$XDG_CONFIG_HOME/gradmill"
echo '{' >"$XDG_CONFIG_HOME/gradmill/config.json"
ends 3 config.json "$gradmill" price
