#!/bin/sh
# While a job runs, pauses, keystrokes, signals and kills hit workers at moments drawn from a seed.
# The weights must match those of local training, and no worker may lose trust or pay.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
terminals_own "$0" "$@"

workers="house a b c d"
seed=${GM_E2E_SEED:-$(date +%s)}
say "seed $seed (GM_E2E_SEED)"

draw() { # LIMIT: $drawn, less than it
    seed=$(((seed * 1103515245 + 12345) % 2147483648))
    drawn=$((seed / 65536 % $1))
}

own() { "$gradmill" "$1" --dir "$dir/$who" ${2:+"$2" "$3"} >/dev/null 2>&1; } # one that just starts does not answer

start_anew() { # as who restarts by himself, with limits of his own
    case $who in
    a) worker_start a --idle 1s ;;
    b) worker_start b --grace 2s ;;
    *) worker_start "$who" ;;
    esac
}

incident() {
    draw 5
    # shellcheck disable=SC2086 # a list
    who=$(printf '%s\n' $workers | sed -n "$((drawn + 1))p")
    draw 10
    case $drawn in
    0) own pause ;;
    1 | 2) own resume ;;
    3) own pause --for 500ms ;;
    4) kill -USR1 "$(pid_of "$who")" ;;
    5) kill -CONT "$(pid_of "$who")" ;;
    6) kill -STOP "$(pid_of "$who")" && sleep 1 && kill -CONT "$(pid_of "$who")" ;;
    7) finish KILL "$who" && start_anew ;;
    8) finish TERM "$who" && start_anew ;;
    9) echo key >&9 ;;
    esac
    incidents=$((incidents + 1))
}

market_open "$1"
job_write job 150 4 0.1
train_alone job
typist_start
# shellcheck disable=SC2119 # none of the arguments
broker_start
for who in $workers; do start_anew; done
job_submit job
incidents=0
end_s=$(($(date +%s) + 60))
while [ "$(date +%s)" -lt $end_s ] && ! job_over; do
    incident
    draw 5
    sleep "0.$drawn"
done
say "$incidents incidents, at step $(job_number step)"
[ "$incidents" -ge 30 ] || fail "that was no day"
for who in $workers; do
    kill -CONT "$(pid_of "$who")"
    own resume
done
job_wait
same_params "a job in an owner's day"
[ "$(job_number rejected)" -eq 0 ] || fail "results were rejected"
operate status --json | grep '"worker":' >"$dir/workers.txt"
[ "$(grep -c '"void_flops":0,.*"banned":null' "$dir/workers.txt")" -eq 5 ] || fail "trust was lost: $(cat "$dir/workers.txt")"
[ "$(grep '"house":false' "$dir/workers.txt" | grep -vc '"verified_flops":0,')" -ge 2 ] || fail "hardly anybody had a part in it"
exec 9>&-
