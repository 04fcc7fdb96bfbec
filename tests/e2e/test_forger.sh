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
    segments=always lie=gradient spread=2 honest_tasks=0 steps=400 broker_options="--segment-time 100ms" house_options=--no-segments
fi

job_write job $steps 4 0
sed -i 's/"verify": {[^}]*}, //' "$dir/job.json"
! grep -q verify "$dir/job.json" || fail "the job does not have the defaults"
sed 's/"profile"/"verify": { "replicate": 0 }, &/' "$dir/job.json" >"$dir/control.json"
train_alone job
broker_start --audit-samples 0
worker_start house

# Who gets a task follows the workers' benchmarks, so each forger has a new honest worker beside it.
forgers=0
workers_start() { # SPAN
    forger=forger$((forgers += 1)) honest=honest$forgers
    worker_start $forger --lie "$lie,$1=$((honest_tasks + $(od -An -N1 -tu1 /dev/urandom) % spread))" --json
    worker_start $honest --json
    until_true worker_ready $forger
    until_true worker_ready $honest
}

# Whether two keys have disagreed, with the forger in this role.
has_lied_as() { grep -q "$1 key $(key_hex $forger | cut -c 1-16)" "$dir/broker.log"; }

# Once the forger has gone, the honest key needs another one beside it. If the forger was the job's second key, it is
# awaited for two minutes, which a run with few trials spares itself by cancelling the job.
job_tend() {
    ! job_over || return 0
    case $(job_text text) in
        *'its second key '*' is not connected'*)
            [ "$(trials all few few)" = all ] || runs "$forger" || ask cancel "$job" >/dev/null 2>&1 ;;
        *'no other owner is connected'* | *'other than the twin'*) [ -f "$dir/b.pid" ] || worker_start b ;;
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

# New forgers try until one has lied in each of the roles.
forgers_fail() { # SPAN ROLE...
    span=$1
    shift
    roles=$*
    while [ -n "$roles" ]; do
        ! late || fail "no forger has lied as the $roles key"
        workers_start "$span"
        if job_run job; then
            [ "$params" = "$alone" ] || fail "a forger has decided the weights"
            [ "$(job_number single_steps)" = 0 ] || fail "a step rests on one key"
            [ "$span" != last ] || ! has_lied_as first || until_true grep -q 'kills this worker' "$dir/$forger.log"
            roles=$(for role in $roles; do has_lied_as "$role" || echo "$role"; done)
        fi
        worker_leave $forger $honest
    done
    say "ok: forgers have lied in vain with $span=N, as $*"
}

forgers_fail only first second
forgers_fail last first

# The control's forger escapes the spot checks most of the time.
params=$alone
while [ "$params" = "$alone" ]; do
    ! late || fail "the forger cannot even decide the weights of a job without twins"
    workers_start only
    job_run control
    worker_leave $forger $honest
done
grep -q 'spot checks in place of twins' "$dir/fetched/README.md" || fail "the model card does not name the buyer's choice"
say "ok: without twins, forger $forgers has decided the weights"
