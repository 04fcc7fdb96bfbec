#!/bin/sh
# In the pool of `gradmill up`, two keys of one invitation get no work that they could confirm for each other. The job
# says so, and ends once a second owner has come. A stored pool remembers who owns which key.
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
GM_E2E_TWINS=yes
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../stored/store23-owners.txz")
market_open "$(realpath "$1")"
export XDG_CONFIG_HOME="$dir/mine" GRADMILL_THREADS=1
job_write job 12 1 0
train_alone job
cd "$dir" || exit 1

up() {
    rm -f up.log
    start up up --dir broker --listen "$address" --address "$address" --segments always --heartbeat 400ms --json
    until_true grep -q '"event":"ready"' up.log
}
card_start() { # NAME INVITATION
    start "$1" worker --join "$(text_field "$2" <up.log)" --dir "$1"
    until_true grep -q 'no task' "$1.log"
}
says() { "$gradmill" "$@" 2>&1 | tr '\n' ' '; }
quote_waits() { says submit job.json --dry-run | grep -q 'Only one connected owner'; }
job_waits() { says status job | grep -q 'no other owner is connected.*another invitation'; }

story_run() { # WHICH-POOL INVITATION-OF-THE-SECOND-KEY
    up
    card_start one worker
    card_start two "$2"
    until_true quote_waits
    says submit job.json | grep -q 'only one owner can run this job' || fail "$1: submit does not say that the job waits"
    until_true job_waits
    [ "$("$gradmill" status job --json | number_field step)" = 0 ] || fail "$1: one owner has been given steps"
    card_start three second_worker
    "$gradmill" status job --wait >/dev/null || fail "$1: two owners have not finished the job"
    [ "$("$gradmill" status job --json | number_field confirmed_steps)" = 12 ] || fail "$1: steps are unconfirmed"
    [ "$("$gradmill" fetch job --out model --json | text_field params)" = "$alone" ] || fail "$1: other weights"
    grep -qE ': (ran|replayed) [0-9]* step' three.log || fail "$1: the second owner has computed nothing"
    for name in one two three up; do finish TERM $name; done
    rm -r broker one two three model mine one.log two.log three.log
}

story_run "a new pool" worker

# The key in two/ has joined by the first invitation, and keeps that owner although it now shows the second.
tar -xJf "$stored" --no-same-owner
story_run "the stored pool" second_worker

# A buyer who submits before renting any card hears that one invitation will not do.
submit_warns() { ask submit job.json --set "name=$1" 2>&1 | tr '\n' ' ' | grep -q "invited only one owner's workers"; }
broker_start --closed
operate members add requester.key.pub --role buyer >/dev/null || fail "no buyer"
operate invite --role worker --uses 100 >/dev/null 2>&1 || fail "no first invitation"
submit_warns one || fail "submit is silent about a single invitation"
operate invite --role worker --uses 100 >/dev/null 2>&1 || fail "no second invitation"
! submit_warns two || fail "submit warns although two owners are invited"
