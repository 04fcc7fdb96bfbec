#!/bin/sh
# A worker that gives up its device for its owner's game keeps its unfinished work in RAM: a DiLoCo
# replica goes on afterwards, and steps that an absent broker could not take are delivered later.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=always

game=game$$
cp "$(command -v sleep)" "$dir/$game"
shows() { "$gradmill" status --worker --dir "$dir/pc" --json 2>/dev/null | grep -q "$1"; }
game_start() {
    "$dir/$game" "$patience_s" &
    echo $! >"$dir/game.pid"
    until_true grep -q 'wait in RAM\|without pay\|unpaid' "$dir/pc.log"
}
steps_ran() { sed -n 's/.*: ran \([0-9]*\) step.*/\1/p' "$dir/pc.log" | awk '{ sum += $1 } END { print sum + 0 }'; }
# Each step must have been computed only once, and have been accepted.
nothing_lost() { # WHAT STEPS
    job_wait
    same_params "$1"
    ! grep 'without pay\|unpaid\|lease is over' "$dir/pc.log" || fail "$1: steps were given up"
    [ "$(steps_ran)" = "$2" ] || fail "$1: the worker has delivered $(steps_ran) steps"
    [ "$(job_number rejected)" -eq 0 ] || fail "$1: a result was rejected"
    finish TERM pc
    [ "$code" -eq 0 ] || fail "the worker has ended with $code"
    rm "$dir/pc.log"
}

broker_start --segment-time 1h --heartbeat 2s
worker_start house --no-segments
key_make pc
operate members add "$dir/pc.key.pub" --vouch >/dev/null || fail "the worker cannot be vouched for"

diloco_write rounds 2000 2 2000
train_alone rounds
worker_start pc --yield-to "$game"
job_submit rounds
until_true shows '"segment_steps":[1-9]'
game_start
finish TERM game
nothing_lost "a replica" 4000

job_write job 4000 2 0
train_alone job
worker_start pc --yield-to "$game"
job_submit job
until_true shows '"segment_steps":[1-9]'
finish KILL broker
game_start
broker_start --segment-time 1h --heartbeat 2s
finish TERM game
nothing_lost "a segment" 4000
