#!/bin/sh
# With the fake CUDA driver, checks that a worker holds no CUDA context while its owner's game runs.
# The steps that it has committed until then are paid, and a GPU that could not be opened at
# start-up joins later.
#
#   test_yield.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
export LD_LIBRARY_PATH="${2%/*}" OCL_ICD_VENDORS=/dev/null
export GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_ALIKE=1 GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_CARDS="$dir"
unset CUDA_VISIBLE_DEVICES
if "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi

game=game$$
game_start() {
    "$dir/$game" "$patience_s" &
    echo $! >"$dir/game.pid"
}
is_open() { [ -e "$dir/context.$1.$(pid_of pc)" ]; }
all_closed() { ! is_open 0 && ! is_open 1; }
shows() { "$gradmill" status --worker --dir "$dir/pc" --json 2>/dev/null | grep -q "$1"; }
has_steps() { shows '"segment_steps":[1-9]'; }
all_are_adopted() {
    steps=$(sed -n 's/.*: ran \([0-9]*\) step.*/\1/p' "$dir/pc.log" | awk '{ sum += $1 } END { print sum + 0 }')
    [ "$(job_number step)" = "$steps" ]
}
was_interrupted() { sed -n '/suspended as soon as/,/works again/p' "$dir/pc.log" | grep -q ': ran [0-9]* step'; }
has_earned() { [ "$(account_of pc earned)" != "$earned" ]; }

cp "$(command -v sleep)" "$dir/$game"
job_write job 1000 2 0
train_alone job
broker_start --segments always --segment-time 1h --heartbeat 2s --price 20000
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "the buyer got no credits"
worker_start house --no-segments

game_start
: >"$dir/busy.1"
key_make pc
start pc worker --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/pc.key" --dir "$dir/pc" \
    --device cuda:7 --yield-to "$game"
until_true grep -q 'cuda:7' "$dir/pc.log"
finish 0 pc
[ "$code" -ne 0 ] || fail "a mistyped device is accepted while the owner is present"
start pc worker --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/pc.key" --dir "$dir/pc" \
    --device gpus --yield-to "$game"
until_true shows "yields to $game"
all_closed || fail "a worker that starts during a game has opened a card"
finish TERM game
job=$(ask submit "$dir/job.json" --budget 50 --json | text_field job)

# The game may happen to start between two segments of steps, so restart it until it has interrupted
# one.
until was_interrupted; do
    until_true has_steps
    earned=$(account_of pc earned)
    is_open 0 || fail "the card computes without a context"
    game_start
    until_true all_closed
    until_true all_are_adopted
    all_closed || fail "a card was opened during the game"
    ! was_interrupted || until_true has_earned
    finish TERM game
done
! grep -q 'goes back unpaid' "$dir/pc.log" || fail "committed steps were given up"

until_true has_steps
until_true shows '"trouble":"[^"]*DEVICE_UNAVAILABLE'
[ "$(grep -c DEVICE_UNAVAILABLE "$dir/pc.log")" -eq 1 ] || fail "the busy card is not named exactly once"
rm "$dir/busy.1"
until_true is_open 1
until_true shows '"trouble":""'
finish TERM pc
[ "$code" -eq 0 ] || fail "the worker has ended with $code"

worker_start other
job_wait
same_params "after a game"
[ "$(job_number rejected)" -eq 0 ] || fail "a result was rejected"
