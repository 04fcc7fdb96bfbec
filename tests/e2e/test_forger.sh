#!/bin/sh
# A job that says nothing about verification runs beside a forger that is past probation, and lies in one random step.
# Audits are off. The forger lies as the first worker, as the twin, and just before it leaves, and each job must end
# with the weights of train. Without twins, the same forger decides the weights.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"

# A segment's lie is told in its second step. The forger's first tasks, the honest ones, outlast its probation.
lie=element spread=16 honest_tasks=24 steps=40
if [ "${2:-}" = segments ]; then
    segments=always lie=gradient spread=2 honest_tasks=0 steps=200 broker_options="--segment-time 100ms" house_options=--no-segments
fi

job_write job $steps 4 0
sed -i 's/"verify": {[^}]*}, //' "$dir/job.json"
! grep -q verify "$dir/job.json" || fail "the job does not have the defaults"
sed 's/"profile"/"verify": { "replicate": 0 }, &/' "$dir/job.json" >"$dir/control.json"
train_alone job
broker_start --audit-samples 0
worker_start house
worker_start a

forgers=0
forger_start() { # SPAN
    forger=forger$((forgers += 1))
    worker_start $forger --lie "$lie,$1=$((honest_tasks + $(od -An -N1 -tu1 /dev/urandom) % spread))" --json
    until_true worker_ready $forger
}

# Whether two keys have disagreed, with the forger in this role.
has_lied_as() { grep -q "$1 key $(key_hex $forger | cut -c 1-16)" "$dir/broker.log"; }

# Once the forger has gone, the honest key needs another one beside it. If the forger was the job's second key, it is
# awaited for two minutes, which a run with few trials spares itself by cancelling the job.
job_tend() {
    ! job_over || return 0
    case $(job_text text) in
        *'its second key '*' is not connected'*)
            [ "$(trials all few few)" = all ] || runs $forger || ask cancel "$job" >/dev/null 2>&1 ;;
        *'no other key is connected'* | *'other than the twin'*) [ -f "$dir/b.pid" ] || worker_start b ;;
    esac
    return 1
}

job_run() { # NAME
    job_submit "$1" 2>/dev/null
    until_true job_tend
    [ ! -f "$dir/b.pid" ] || worker_leave b
    [ "$state" != cancelled ] || return 1
    job_wait
    rm -rf "$dir/fetched"
    market_fetch
}

# Who gets a task is a race, so new forgers try until one has had the role.
forger_fails() { # SPAN ROLE
    while :; do
        forger_start "$1"
        if [ "$2" = first ]; then # The worker that has waited longer tends to get the first lease.
            worker_leave a
            : >"$dir/a.log"
            worker_start a --json
            until_true worker_ready a
        fi
        job_run job || { worker_leave $forger && continue; }
        [ "$params" = "$alone" ] || fail "a forger has decided the weights"
        [ "$(job_number single_steps)" = 0 ] || fail "a step rests on one key"
        [ "$1" != last ] || ! has_lied_as "$2" || until_true grep -q 'kills this worker' "$dir/$forger.log"
        worker_leave $forger
        ! has_lied_as "$2" || break
        ! late || fail "no forger has lied as the $2 key"
    done
    say "ok: forger $forgers lied as the $2 key, with $1=N"
}

forger_fails only first
forger_fails only second
forger_fails last first

# The control's forger escapes the spot checks most of the time.
params=$alone
while [ "$params" = "$alone" ]; do
    ! late || fail "the forger cannot even decide the weights of a job without twins"
    forger_start only
    job_run control
    worker_leave $forger
done
grep -q 'spot checks in place of twins' "$dir/fetched/README.md" || fail "the model card does not name the buyer's choice"
say "ok: without twins, forger $forgers has decided the weights"
