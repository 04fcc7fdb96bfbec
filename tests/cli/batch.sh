#!/bin/sh
# Tests `gradmill train` as a batch job: time limits, requeues, and the signals that schedulers
# send.
# shellcheck disable=SC1091,SC2154 # what lib.sh sets
set -eu
. tests/cli/lib.sh
export GRADMILL_THREADS=1
pid=
trap '[ -z "$pid" ] || kill -KILL "$pid" 2>/dev/null; rm -rf "$folder"' EXIT

# requeued JOB DIR OPTION...: repeats one command as a scheduler would, and counts its runs. The
# time limit has always passed by the end of the first step, so every run takes exactly one step.
requeued() {
    job=$1 runs=0 status=75
    shift
    while [ $status = 75 ]; do
        runs=$((runs + 1)) status=0
        [ $runs -le 20 ] || fail "$job is requeued for ever"
        "$gradmill" train "$job" --json --for 1ms --out "$@" >requeued.txt 2>said.txt || status=$?
    done
    [ $status = 0 ] || fail "$job: exit code $status: $(cat said.txt)"
}

# as_unbroken JOB RUNS OPTION...: checks that the job takes RUNS requeued runs and leaves the same
# files as an uninterrupted one, and that a further run repeats its result.
as_unbroken() {
    name=$1 wanted=$2
    shift 2
    params "$name.json" "$name-whole" "$@" >/dev/null
    requeued "$name.json" "$name" "$@"
    [ $runs = "$wanted" ] || fail "$name took $runs runs, not $wanted"
    for turn in last repeated; do
        [ "$(tail -n 1 requeued.txt)" = "$(tail -n 1 trained.txt)" ] ||
            fail "the $turn run of $name has another result: $(tail -n 1 requeued.txt trained.txt)"
        diff -r -x runs -x log.jsonl "$name-whole" "$name" || fail "the $turn run of $name leaves other files"
        same_log "$name-whole" "$name" || fail "the $turn run of $name leaves another log"
        requeued "$name.json" "$name" "$@"
        [ $runs = 1 ] || fail "a finished run was requeued"
    done
}

job_write job 5 ', "eval_every": 2, "save_every": 2'
as_unbroken job 6
job_write rounds 9 ', "diloco": {"replicas": 3, "inner_steps": 3}, "eval_every": 3'
as_unbroken rounds 4 --half
job_write flat 40 ', "eval_every": 1, "early_stopping": 2'
as_unbroken flat 4 --set train.optimizer.lr=0

# Without --for, --until or --grace, an existing result gives the same exit codes as in earlier
# releases. With them, it is accepted only if it is from exactly this job.
expect 4 'exists already' train job.json --out job
expect 4 'its run is complete' train job.json --out job --resume
expect 0 'already holds the finished run' train job.json --out job --until 07:00 --resume
expect 4 'result of another job' train job.json --out job --grace 1m --set train.seed=1
expect 4 'differs in --merge or --half' train job.json --out job --grace 1m --half
expect 4 'only up to step 2' train job.json --out job/checkpoint-2 --grace 1m
cp text.txt kept.txt
seq 2 6001 >text.txt
expect 4 'other data' train job.json --out job --grace 1m
mv kept.txt text.txt
diff -r -x runs -x log.jsonl job-whole job || fail "a refused run has changed the folder"
echo >>job/model.safetensors
expect 4 'model.safetensors' train job.json --out job --grace 1m
expect 2 'every requeue would start anew' train job.json --out job --for 1h --overwrite
expect 2 'not a duration' train job.json --out never --for 55
expect 2 '--until' train job.json --out never --until 25:00
expect 75 'time limit is too short' train job.json --out stopped --for 1ms
expect 7 'belongs to another job.*remove its folder' train job.json --out stopped --for 1ms --set train.seed=1
cp job-whole/model.safetensors stopped/
expect 4 'beside a stopped run' train job.json --out stopped --for 1h
rm stopped/model.safetensors

# A run that has stopped after its last step only writes its result.
for step in 2 3 4 5; do expect 75 "stopped after step $step of 5" train job.json --out stopped --for 1ms; done
expect 0 . train job.json --out stopped --for 1h
diff -r -x runs -x log.jsonl job-whole stopped || fail "the result was not written"

# A time limit stops a job that would otherwise run for hours.
job_write long 1000000
expect 75 'the time is up: stopped after step' train long.json --out timed --for 300ms
expect 75 'stopped after step 1 of' train long.json --out no-time --for 0s

# ---- signals ----

await() {
    until "$@"; do
        kill -0 "$pid" || fail "the run has ended before $*: $(cat said.txt)"
        sleep 0.02
    done
}
none_pending() { ! grep -q '^ShdPnd:.*[1-9a-f]' "/proc/$pid/status" 2>/dev/null; }

send() {
    for signal; do
        kill -s "$signal" "$pid"
        until none_pending; do sleep 0.01; done
    done
}

# Makes a full pipe. A run that writes to it blocks, and so cannot end before all signals have
# arrived.
pipe_fill() {
    rm -rf pipe held
    mkfifo pipe
    exec 3<>pipe
    dd if=/dev/zero of=pipe bs=1 oflag=nonblock 2>/dev/null || true
}
has_stepped() { grep -qs '"step":1,' held/log.jsonl; }
held_in_step() {
    pipe_fill
    "$gradmill" train long.json --out held --json "$@" >pipe 2>said.txt 3<&- &
    pid=$!
    await has_stepped
}
held_in_start() {
    pipe_fill
    "$gradmill" train long.json --out held "$@" >said.txt 2>pipe 3<&- &
    pid=$!
    await test -d held/state
}
release() {
    exec 4<pipe 3<&-
    tr -d '\0' <&4 >>said.txt
    exec 4<&-
}
ends() {
    status=0
    wait "$pid" || status=$?
    pid=
    [ $status = "$1" ] || fail "exit code $status, expected $1: $(cat said.txt)"
    [ $# = 1 ] || grep -q "$2" said.txt || fail "\"$2\" was not said: $(cat said.txt)"
}
ends_saved() {
    release
    ends "$1" 'stopped after step 1 of'
    expect 75 'resuming after step 1 of' train long.json --out held --for 1ms
}

# Slurm warns with SIGUSR1, and sends SIGCONT before each SIGTERM.
held_in_step
send USR1 CONT TERM
ends_saved 75
held_in_step --for 1h
send CONT TERM
ends_saved 75
held_in_step --grace 1h
send CONT TERM
sleep 2.1
send CONT TERM
ends_saved 75
held_in_step --grace 1h
send INT
ends_saved 9
for signal in USR2 XCPU; do
    held_in_step
    send $signal
    ends_saved 75
done
held_in_step --grace 1h
send HUP
release
ends 9 'stopped after step 1 of'
! grep preempted said.txt || fail "a hangup is called a preemption"

held_in_step --grace 1h
send INT INT
ends 130
held_in_step
send TERM
sleep 2.1
send TERM
ends 143

# A step that outlasts the grace period is abandoned.
held_in_step --grace 100ms
send TERM
ends 75 'grace is over'

# timeout(1) signals its child and then its process group, and SIGALRM makes it do so now. The two
# signals may merge into one, so a third follows. An attempt counts only if all of them arrived in
# time.
for turn in $(seq 20) none; do
    [ "$turn" != none ] || fail "the signals never came within two seconds"
    pipe_fill
    # shellcheck disable=SC2016 # the inner shell expands these
    timeout --preserve-status 1h sh -c 'echo $$ >pid.txt; exec "$@"' - \
        "$gradmill" train long.json --out held --json >pipe 2>said.txt 3<&- &
    supervisor=$! pid=$!
    await has_stepped
    pid=$(cat pid.txt) before=$(date +%s%3N)
    send TERM
    kill -s ALRM $supervisor
    sleep 0.2
    send TERM || true
    release
    pid=$supervisor
    [ $(($(date +%s%3N) - before)) -ge 2000 ] || break
    wait $supervisor || true
done
ends 9 'held/checkpoint-1 loads as a model'

# Before the first step there is nothing to save. If the time limit ran out that early, a requeue
# would not help.
held_in_start --for 1h
send USR1
release
ends 75 'stopped'
held_in_start --for 1ms
send TERM
release
ends 5 'too short for one step'
