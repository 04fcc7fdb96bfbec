#!/bin/sh
# A stopped `train --ssh` run has the same weights as a stopped local one, and `status`, `fetch` and
# `cancel` work on its folder without a broker. Its keys follow the folder when that is moved, are
# not shared with a copy, and are deleted with the pool.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 1000000 1 0 2
sed -i 's/"seed": 3,/& "eval_every": 20, "save_every": 50,/' job.json
echo 'Patient 4711' >>text.txt
quotes_data() { grep -rqaP 'P\x00*a\x00*t\x00*i\x00*e\x00*n\x00*t\x00* \x00*4' "$1"; }
host_make box
host_own box
host_boot box
pools=$HOME/.local/state/gradmill/pools
export GRADMILL_BROKER=tcp://127.0.0.1:1 # This is the user's own broker, which is not asked.

newest_step() { find "$1" -name 'checkpoint-*' | sed 's/.*-//' | sort -n | tail -n 1; }

# is_after STEP FOLDER: checks that FOLDER has the weights of local training after STEP steps.
is_after() {
    [ -d "alone-$1" ] || "$gradmill" train job.json --set "train.steps=$1" --out "alone-$1" >/dev/null 2>&1
    cmp "alone-$1/model.safetensors" "$2/model.safetensors" || fail "$2 is not the model after step $1"
}

for option in --for=1h --until=12:00 --grace=30s; do
    ends 2 "${option%=*} cannot be combined with --ssh: .*SIGUSR1" train job.json --vouch --ssh box --out model "$option"
done

start said train job.json --vouch --ssh box --out model --json
until_true is_saying '"step":[0-9]\{3\}'
$inside "$gradmill" status model --json >asked.txt 2>&1
grep -q '"state":"running".*"step":[1-9]' asked.txt || fail "status does not show a running job: $(cat asked.txt)"
! $inside "$gradmill" cancel model 2>refused.txt || fail "a running job is cancelled"
grep -q 'stop it first' refused.txt || fail "cancel says: $(cat refused.txt)"
kill -USR1 "$(pid_of said)"
said_wait
[ "$code" = 75 ] || fail "SIGUSR1 has ended it with $code"
step=$(newest_step model)
[ "${step:-0}" -ge 100 ] || fail "the stopped run has no checkpoint of its last step"
says "wrote model/checkpoint-$step"
is_after "$step" "model/checkpoint-$step"
[ -f model/best/model.safetensors ] || fail "the stopped run has no best weights"
[ -f "model/checkpoint-$((step / 50 * 50 - 50))/model.safetensors" ] || fail "an earlier checkpoint is missing"
[ -z "$(find model model.private -name '*.key')" ] || fail "--out holds a secret key"
quotes_data model.private || fail "the pool has no data"
! quotes_data model || fail "the result's folder has the data"

mv model moved
ends 4 'must be moved together' train job.json --vouch --ssh box --out moved
mv model.private moved.private
ends 0 "\"step\":$step," status moved --json
cp -a moved copy
cp -a moved.private copy.private
ends 4 'copies of one run' cancel copy
ends 0 "after step $step" fetch moved --out got
is_after "$step" got
ends 0 'vouched' verify moved
rm -r moved/best moved/checkpoint-*
ends 0 '"folders":.*"moved/best"' fetch moved --json
is_after "$step" "moved/checkpoint-$step"

has_data box || fail "the host has not kept the stopped run's data"
ends 0 'cancelled the run' cancel moved
until_true is_clean box
is_after "$step" moved
if [ -e moved.private ] || [ -e moved/submission.txt ] || [ -n "$(ls "$pools")" ]; then fail "cancel has left the pool"; fi
ends 4 'If a copy of the run has ended' train job.json --vouch --ssh box --out copy
[ -e copy.private/pool/state.db ] || fail "a pool is removed because its keys are missing"

# A sweep loses its only host for good, because the host key at that address changes.
start said train job.json --vouch --ssh box --out runs --sweep train.optimizer.lr=1e-2,1e-3 --json
until_true is_saying '"step":[0-9]\{3\}'
host_halt box
rm host_key host_key.pub
ssh-keygen -q -t ed25519 -N '' -f host_key
host_boot box
said_wait
[ "$code" != 0 ] || fail "the sweep has succeeded without its host"
step=$(newest_step runs/lr-1e-2)
[ -n "$step" ] || fail "a sweep without its host has no weights"
is_after "$step" "runs/lr-1e-2/checkpoint-$step"
ends 0 'lr-1e-3' status runs
ends 0 'after step' fetch runs/lr-1e-2 --best --out best
ends 2 'name the subfolder' fetch runs --out all
ends 2 'as a whole' cancel runs/lr-1e-2
laptop cancel runs
if [ "$code" = 0 ] || [ ! -e runs.private/pool ]; then fail "the first cancel gives up a host that it could not clean"; fi
says 'tries once more'
ends 0 'weights runs/lr-1e-2$' cancel runs
[ -z "$(find runs* -name submission.txt -o -name pool)$(ls "$pools")" ] || fail "cancel has left the sweep's pool"
[ -z "$(ip netns pids laptop)" ] || fail "processes are left on the laptop"
