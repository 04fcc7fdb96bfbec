#!/bin/sh
# One `train --ssh` job suffers a cut link, a sleeping laptop, a rebooted host, Ctrl-C and a crash,
# and must still give the weights of `train`. The broker has its default settings, so the first
# three come in the middle of a segment of steps.
GM_E2E_PATIENCE_S=${GM_E2E_PATIENCE_S:-2400}
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
cut_s=$(trials 300 45 45)
job_write job "${GM_SSH_STEPS:-8000}" 2 0
train_alone job
host_make box
host_own box
host_boot box

shown() { grep '^{"step\|"event":"step"' said.log | number_field step; }
is_past() {
    runs said || fail "the job has ended too early for this machine: raise GM_SSH_STEPS"
    [ "$(shown)" -gt "$1" ] 2>/dev/null
}
advances() { until_true is_past $((${1:-0} + 50)); }
nothing_lost() { # TROUBLE
    advances "$before"
    ! grep 'is void' model.private/pool/broker.log || fail "$1 has voided a segment"
    grep -o '"step":[0-9]*' said.log | cut -d : -f 2 | sort -c -n || fail "$1 has set the job back"
    [ "$(worker_pid box)" = "$worker" ] || fail "$1: the worker was replaced"
    say "ok: $1 has lost none of $before steps"
}
train_start() { start said train job.json --vouch --ssh box --out model --json; }

# Let the host compute only a tenth of the time, so that the job lasts through all the failures.
while :; do
    for slow in $(worker_pid box); do
        kill -STOP "$slow" && sleep 0.9 && kill -CONT "$slow"
    done
    sleep 0.05
    [ ! -e hurry ] || break
done 2>/dev/null &
echo $! >brake.pid

train_start
advances 200
worker=$(worker_pid box)

link_cut
before=$(shown)
until_true is_saying 'the connection is lost'
sleep $((cut_s - 20))
# Keep dropping the old connection's packets, so that the host never learns of its end and keeps its
# forwarded port.
old=$(ip netns exec box ss -Htn state established '( sport = 2222 )' | sed 's/.*:\([0-9]*\) *$/\1/')
nft flush chain ip router cut \; add rule ip router cut tcp sport "$old" drop \; add rule ip router cut tcp dport "$old" drop
until_true is_saying 'the tunnel is back'
nothing_lost "a cut of $cut_s s"
link_mend

before=$(shown)
sleepers=$(ip netns pids laptop)
link_cut
# shellcheck disable=SC2086 # process ids
kill -STOP $sleepers && sleep 40 && kill -CONT $sleepers
sleep 10 # a laptop wakes before its network does
link_mend
nothing_lost "a sleeping laptop"

before=$(shown)
kill -INT "$(pid_of said)"
said_wait
[ "$code" = 9 ] || fail "Ctrl-C has ended it with $code"
says 'kept for 12 hours'
says 'the same command continues'
if ! has_data box || has_worker box; then fail "Ctrl-C has left a worker, or no data"; fi
ends 4 'unfinished run with other settings' train job.json --vouch --ssh box --out model --set train.seed=77
ends 4 'an unfinished single job' train job.json --vouch --ssh box --out model --sweep train.seed=1,2
has_data box || fail "a wrong command has deleted the host's data"
ends 4 'unfinished run over SSH' train job.json --out model --resume
train_start
advances
[ "$(grep -o '"step":[0-9]*' said.log | head -n 1 | cut -d : -f 2)" -ge "$before" ] || fail "Ctrl-C has lost steps"
say "ok: Ctrl-C has lost none of $before steps"

before=$(shown)
host_halt box
rm -r box/.cache
host_boot box
until_true is_saying 'the tunnel is back'
until_true has_worker box
advances "$before"
worker=$(worker_pid box)
[ -n "$worker" ] || fail "the rebooted host has no worker"
say "ok: the job goes on after a reboot"

before=$(shown)
kill -KILL "$(pid_of said)"
said_wait
until_true is_off laptop
train_start
advances "$before"
[ "$(worker_pid box)" = "$worker" ] || fail "the worker has not outlived the crash"
: >hurry
said_wait
has_trained model job
until_true is_clean box

# If a host is unreachable at the end, the command says so, and that the host cleans up by itself.
start said train job.json --vouch --ssh box --out orphan --json
advances
link_cut
kill -INT "$(pid_of said)"
said_wait
says 'box: it could not be reached.*12 hours.*rent still runs'
has_worker box || fail "there is no orphan"
touch -d '11 hours ago' box/.cache/gradmill/ssh/*/seen
sleep 12
has_data box || fail "the host has given up too early"
touch -d '13 hours ago' box/.cache/gradmill/ssh/*/seen
until_true is_clean box
say "ok: an orphan cleans up after 12 hours"
