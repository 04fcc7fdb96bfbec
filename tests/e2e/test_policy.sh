#!/bin/sh
# If an owner's policy, a table of rules or an external command, rejects a job, the worker leaves
# the job to others and says so.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"

said() { grep -q "$2" "$dir/$1.log"; }
shows() { "$gradmill" status --worker --dir "$dir/$1" --json | grep -q "$2"; }

market_open "$1"
job_write job 6 2 0
train_alone job
printf 'take profile=fast/1\nleave price<=0.02\n' >"$dir/policy"
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start choosy --policy "$dir/policy"
printf 'ask %s\n' "$dir/decide" >"$dir/questions"
printf '#!/bin/sh\ncat >%s/deal.json\necho 1\n' "$dir" >"$dir/decide"
chmod +x "$dir/decide"
worker_start asking --policy "$dir/questions"
printf 'ask %s\n' "$dir/absent" >"$dir/unanswered"
worker_start broken --policy "$dir/unanswered"
printf 'take owner=%s\nleave\n' "$dir/requester.key.pub" >"$dir/friends"
worker_start friend --policy "$dir/friends"
job_submit job
worker_start house
until_true said choosy "line 2 of the policy leaves job [0-9a-f]\{32\} of exact-f32/1 at 0 .*, owner $(key_hex requester)"
until_true said asking "wants 1: leaves job"
until_true said friend "takes job .*, owner $(key_hex requester)"
until_true shows choosy '"why":"line 2 of the policy leaves'
until_true shows asking "\"why\":\"the policy's program"
shows asking '"trouble":""' || fail "a deliberate refusal counts as a trouble"
until_true shows broken '"trouble":"[^"]*policy[^"]*absent'
said broken 'warn.*absent' || fail "a program that cannot start gives no warning"
job_wait
same_params "a job that a worker did not want"
grep -q "\"owner\":\"$(key_hex requester)\",\"profile\":\"exact-f32/1\",\"price\":0," "$dir/deal.json" ||
    fail "the command was told $(cat "$dir/deal.json")"
for worker in choosy asking broken; do
    tokens_count "$worker" attestation
    [ "$kept" -eq 0 ] || fail "$worker computed what its owner did not want"
done
