#!/bin/sh
# Each job of a sweep over SSH must leave the same files as `train`, even if it diverges, or becomes
# doubtful because its host is banned.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 20 2 0
train_alone job
for name in box spare; do
    host_make $name
    host_own $name
    host_boot $name
done

saves() { laptop train job.json --vouch --ssh box --out saves --sweep train.save_every=4,5; }
saves
[ "$code" = 0 ] || fail "the sweep has ended with $code"
[ -d saves/save_every-4/checkpoint-12 ] || fail "the first job has lost its checkpoints"
[ -d saves/save_every-5/checkpoint-15 ] || fail "the second job has lost its checkpoints"
saves
[ "$code" = 0 ] || fail "a finished sweep ends with $code when it is repeated"
ends 4 'has a sweep already' train job.json --vouch --ssh box --out saves
logins=$(grep -c Accepted box.log)
set -- train job.json --vouch --ssh box --out saves
ends 4 'a sweep with other settings or data' "$@" --sweep train.save_every=4,5 --set train.seed=4
ends 4 'belongs to another sweep' "$@" --sweep train.save_every=4,6
cp text.txt text.kept
echo more >>text.txt
ends 4 'a sweep with other settings or data' "$@" --sweep train.save_every=4,5
mv text.kept text.txt
[ "$(grep -c Accepted box.log)" = "$logins" ] || fail "a finished sweep is refused only after the login"
[ -z "$(find saves* -name submission.txt -o -name pool)" ] || fail "a finished sweep points at a broker"
ends 0 'save_every-10' "$@" --sweep train.save_every=4,5,10
[ -d saves/save_every-10/checkpoint-10 ] || fail "a finished sweep cannot be extended"
ends 0 'cost  *only the rent' train job.json --vouch --ssh box --sweep train.save_every=4,5 --dry-run
ends 0 'cost  *only the rent' train job.json --vouch --ssh box --dry-run
! grep "providers'" last.log || fail "the quote speaks of a market"

set -- --set train.optimizer.weight_decay=1 --set train.eval_every=1 --set train.save_every=1
ends 8 'diverged' train job.json --vouch --ssh box --out wild "$@" --set train.optimizer.lr=100
! grep -q 'continues it' last.log || fail "a diverged job is said to continue"
ends 8 'diverged' train job.json --vouch --ssh box --out rates "$@" --sweep train.optimizer.lr=100,1e-2
for folder in wild rates/lr-100; do
    [ -f $folder/checkpoint-5/model.safetensors ] || fail "$folder has lost its checkpoints"
done
if [ -e wild.private ] || [ -e rates.private ]; then fail "a pool is left"; fi

# The host is honest in the first job, and forges in the second.
steps() { start said train job.json --out doubt --sweep train.steps=20,3000 --vouch --ssh "$1"; }
steps box
until_true test -e doubt/steps-20/model.safetensors
kill -INT "$(pid_of said)"
said_wait
host_own box '--lie scaled'
steps box
said_wait
[ "$code" = 7 ] || fail "the forger has ended it with $code"
ends 7 'without the weights that are in doubt' fetch doubt
steps spare
said_wait
[ "$code" = 0 ] || fail "the sweep has ended with $code on an honest host"
says 'recomputing the doubtful steps of doubt/steps-20'
cmp alone-job/model.safetensors doubt/steps-20/model.safetensors || fail "the first job has other weights"

start said train job.json --out moved --set train.steps=100000 --vouch --ssh spare --json
until_true is_saying '"step":[1-9]'
kill -KILL "$(pid_of said)"
said_wait
until_true is_off laptop
host_own box
start said train job.json --out moved --set train.steps=100000 --vouch --ssh box
until_true is_saying 'spare is no longer used.*rent still runs'
kill -INT "$(pid_of said)"
said_wait
