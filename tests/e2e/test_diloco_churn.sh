#!/bin/sh
# A DiLoCo job must give the weights of local training with 1, 3 and 8 workers, while workers and
# the broker are killed in the middle of rounds, one worker hangs and another cheats. So must a job
# that moves to another broker, and a LoRA job.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=auto

# Kills all processes and starts a new broker, which has none of the job's earlier results.
market_renew() {
    for file in "$dir"/*.pid; do
        [ ! -f "$file" ] || finish KILL "$(basename "$file" .pid)"
    done
    rm -rf "$dir/broker" "$dir/fetched" "$dir"/w[0-9]* "$dir"/liar*
    broker_start --price 1000000
    worker_start house --no-segments
    operate credit "$dir/requester.key.pub" 10000 >/dev/null 2>&1 || fail "no credits came in"
}

paid_submit() {
    job=$(ask submit "$@" --budget 1000 --json 2>"$dir/submit.log" | text_field job)
    [ -n "$job" ] || fail "no job was submitted"
}

workers_start() { for i in $(seq "$1"); do worker_start "w$i"; done; }

in_replica() { # WORKER: it has committed steps of a replica, and has more to do
    ask explain "$job" | grep -q "^key $(key_hex "$1"), replica .*: [1-9][0-9]* of .*computing" && return 0
    ! job_over || fail "the job was over before $1 was seen in a replica"
    return 1
}

# Suspends the worker at a moment when it is partway through a DiLoCo replica's steps.
stop_in_replica() {
    until kill -STOP "$(pid_of "$1")" && in_replica "$1"; do
        kill -CONT "$(pid_of "$1")"
        ! late || fail "$1 was never seen in a replica"
        sleep 0.02
    done
}

kill_in_replica() {
    stop_in_replica "$1"
    finish KILL "$1"
}

broker_kill() {
    stop_in_replica "$1"
    finish KILL broker
    kill -CONT "$(pid_of "$1")"
    broker_start --price 1000000
}

banned() { grep -q "key $(key_hex "$1") is banned" "$dir/broker.log"; }

job_ends() { # WHAT
    job_wait
    same_params "$1"
    for key in "$dir"/w[0-9].key; do
        operate explain "$key.pub" >"$dir/explained.txt" || fail "the broker does not know $key"
        ! grep banned "$dir/explained.txt" || fail "an honest key was banned"
    done
}

diloco_write job 360 8 60 16
train_alone job

for count in 1 3 8; do
    market_renew
    worker_start liar --lie update
    paid_submit "$dir/job.json"
    until_true banned liar
    workers_start $count
    kill_in_replica w1
    worker_start w1
    until_true job_at 1
    broker_kill "w$count"
    kill_in_replica "w$count"
    worker_start "w$count"
    job_ends "$count workers, with kills and a liar"
    [ "$(account_of liar free)$(account_of liar held)" = 00 ] || fail "the liar was paid"
    [ "$(job_number reissued)" -gt 0 ] || fail "no replica was leased again"
done
ask verify "$job" --replay 8 >"$dir/verify.log" 2>&1 || fail "verify --replay ended with $?"
grep -q 'round 6, recomputed in full, gives' "$dir/verify.log" || fail "the last round was not recomputed"

rm -r "$dir/alone-job"
diloco_write job 400 2 80 16
train_alone job
market_renew
paid_submit "$dir/job.json"
workers_start 2
stop_in_replica w1
until_true job_at 2
say "ok: the replica of a stopped worker was leased again"
kill -CONT "$(pid_of w1)"
ask fetch "$job" --state --out "$dir/way" >/dev/null || fail "the job's state was not fetched"
job_ends "a worker that hangs"

market_renew
paid_submit --state "$dir/way"
job_at 2 || fail "the moved job began anew"
workers_start 2
job_ends "a job that has moved"
same_losses job || fail "its losses are not those of the job alone"

sed 's/"config": "config.json", "init_seed": 7 }/"base": "alone-job" }, "adapter": { "rank": 4 }/
    s/"name": "job"/"name": "lora"/' "$dir/job.json" >"$dir/lora.json"
train_alone lora
rm -r "$dir/fetched"
paid_submit "$dir/lora.json"
kill_in_replica w1
job_ends "an adapter"
ask verify "$job" --replay 2 >"$dir/verify.log" 2>&1 || fail "verify --replay of an adapter ended with $?"

# When a worker is banned in a later job, its earlier rounds are marked doubtful until they are
# recomputed.
lora=$job
finish KILL w2
worker_start w2 --lie update
sed -i 's/"replicate": 0.01/"replicate": 1/; s/"seed": 3/"seed": 4/' "$dir/job.json"
paid_submit "$dir/job.json"
worker_start w3
until_true banned w2
ask cancel "$job" >/dev/null 2>&1
job=$lora
until_true grep -q 'job lora: a key that is no longer trusted took part in [1-5] round' "$dir/broker.log"
ask recheck "$job" --wait >"$dir/recheck.log" 2>&1 || fail "recheck ended with $?"
rm -r "$dir/fetched"
same_params "a recheck"
