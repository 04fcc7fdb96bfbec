#!/bin/sh
# Tests the three commands of a private pool: `gradmill up`, the worker command that it prints, and
# `submit --out`. The first and the last are interrupted and repeated, and neither may overwrite the
# user's files.
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
GM_E2E_TWINS=yes
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../stored/pool1.txz")
market_open "$(realpath "$1")"
export XDG_CONFIG_HOME="$dir/mine" GRADMILL_THREADS=1
job_write job 6 2 0
train_alone job
cd "$dir" || exit 1

up() { # OPTIONS
    rm -f "$dir/up.log"
    start up up "$@"
    until_true grep -q 'gradmill submit' "$dir/up.log"
}
invitation() { grep -m 1 " invitation .* gradmill $1" "$dir/up.log" | cut -d "'" -f 2; } # VERB
own_invitation() { grep -A 1 'machines of your own' "$dir/up.log" | tail -n 1 | cut -d "'" -f 2; }
joins_vouched() { # NAME LINE
    XDG_CONFIG_HOME=$dir/$1 "$gradmill" join "$2" --name "$1" --json | sed -n 's/.*"vouched":\([a-z]*\).*/\1/p'
}
refused() { # CODE TEXT ARGUMENTS
    wanted=$1 text=$2 code=0
    shift 2
    "$gradmill" "$@" >"$dir/said.txt" 2>&1 || code=$?
    [ $code -eq "$wanted" ] || fail "$* ended with $code: $(cat "$dir/said.txt")"
    grep -q -e "$text" "$dir/said.txt" || fail "$* said: $(cat "$dir/said.txt")"
}

refused 2 --heartbeat up --listen "tcp://127.0.0.1:$port" --heartbeat 1ms
refused 2 '--vouch needs the hosts' up --listen "tcp://127.0.0.1:$port" --vouch
up --listen "tcp://127.0.0.1:$port" --log ledger
workers=$(invitation worker) own=$(own_invitation) buyer=$(invitation join)
[ "$(grep -c 'only on this machine' up.log)" -eq 1 ] || fail "up did not warn once of its address"
refused 7 member submit job.json --key requester.key
[ "$(stat -c %a gradmill-broker/up.json)" = 600 ] || fail "others can read the invitations"

refused 7 member submit job.json --key requester.key --out job --set train.steps=5 # and leaves the folder free

# Suspend the pool's trusted worker, the second child of `up`. The job then cannot begin, so the
# interruption is sure to find it unfinished.
second_child() { read -r _ trusted <"/proc/$(pid_of up)/task/$(pid_of up)/children" || [ -n "$trusted" ]; }
second_child || fail "up has no trusted worker"
kill -STOP "$trusted"
start submit submit job.json --out job
until_true grep -q '^job ' submit.log
finish TERM submit
[ "$code" -eq 9 ] || fail "the interrupted submit ended with $code"
grep -q 'same command attaches' submit.log || fail "it did not say how to go on"
refused 4 'another run' submit job.json --out job --set train.steps=7
refused 4 'cannot change' submit job.json --out job --workers gradmill-broker/trusted.key.pub
kill -KILL "$trusted"
until_true grep -q 'started again' up.log
until_true second_child

"$gradmill" members revoke "$("$gradmill" members invitations --json | grep buyer | text_field id)" || fail "up made no operator"
finish TERM up
[ "$code" -eq 0 ] || fail "up ended with $code"
cd alone-job || exit 1
up --dir ../gradmill-broker
cd ..
[ ! -e alone-job/ledger ] || fail "a remembered path has moved"
[ "$(invitation worker)" = "$workers" ] || fail "the key, the port or the open invitation has changed"
[ "$(own_invitation)" = "$own" ] || fail "the invitation for the lab's own machines has changed"
[ "$(joins_vouched rented "$workers")" = false ] || fail "the first line vouches"
[ "$(joins_vouched desk "$own")" = true ] || fail "the second line does not vouch"
refused 7 revoked join "$buyer" --key requester.key

start card worker --join "$own" --dir card
"$gradmill" submit job.json --out job >result.txt || fail "submit ended with $?"
cmp alone-job/model.safetensors job/model.safetensors || fail "the pool gave other weights"
[ "$("$gradmill" status --json | grep -c '"job":')" -eq 1 ] || fail "the job was submitted twice"
grep -q '"timeline":{"steps":6' job/job.html || fail "the result lacks its page"
refused 4 'has a model' submit job.json --out job
"$gradmill" verify job >verified.txt || fail "the folder hides its job from verify"
grep -qxF "$(head -n 1 verified.txt)" result.txt || fail "submit did not verify"

mkdir again
echo precious >other.txt
for link in 'ln -sr' ln; do # The second time, the model is there already.
    mkdir again/.gradmill-staging
    $link other.txt again/.gradmill-staging/download-.part
    "$gradmill" fetch job --out again || fail "fetch ended with $?"
    [ "$(cat other.txt)" = precious ] || fail "fetch wrote through a link"
    [ ! -e again/.gradmill-staging ] || fail "fetch left a part"
done

export XDG_CONFIG_HOME="$dir/theirs"
"$gradmill" join "$(invitation join)" || fail "the buyer's new invitation does not work"
cp theirs/gradmill/config.json joined.json
finish TERM card
finish TERM up
page=127.0.0.1:$(port_from $((port + 2)))
up --address "tcp://localhost:$port" --price 1 --http "$page" --public-page
curl -s "http://$page/v1/public" | grep -q "tcp://localhost:$port" || fail "the public page has another address"
[ "$(invitation worker)" = "$(echo "$workers" | sed s/127.0.0.1/localhost/)" ] || fail "a new address made another invitation"
grep -q 'warning: ledger.db' up.log || fail "up hides its broker's warnings"
cmp joined.json theirs/gradmill/config.json || fail "up replaced an earlier join"
grep -q 'left as it is' up.log || fail "up did not say that it has not joined"
finish TERM up
"$gradmill" broker check gradmill-broker --log ledger || fail "the folder is not an ordinary broker's"
rm gradmill-broker/broker.key
refused 4 'not its key' up

mkdir stored
tar -xJf "$stored" -C stored
export XDG_CONFIG_HOME="$dir/stored"
up --dir stored/broker --listen "tcp://127.0.0.1:$port"
grep -q pool.example:7700 up.log || fail "the stored pool has lost its options"
"$gradmill" status | grep 'label "pod-7".*it was stopped' || fail "the stored pool has lost its worker"
grep -q 'vouch for none.*members add KEY --vouch' up.log || fail "the stored pool's owner is not told how to vouch"
! "$gradmill" members --json | grep '"vouched":true' || fail "a stored member is vouched for"
at_home() { echo "$1" | sed "s/pool.example:7700/127.0.0.1:$port/"; }
[ "$(joins_vouched earlier "$(at_home "$(invitation worker)")")" = false ] || fail "the stored invitation vouches"
"$gradmill" fetch job --out stored/model || fail "the stored pool has lost its job"
grep -q '"timeline":{"steps":6' stored/model/job.html || fail "the stored job has lost its timeline"
finish TERM up

# A stored pool keeps whom it vouches for, as a member and by an invitation.
mkdir vouching
tar -xJf "${stored%.txz}-vouched.txz" -C vouching
export XDG_CONFIG_HOME="$dir/vouching"
up --dir vouching/broker --listen "tcp://127.0.0.1:$port"
"$gradmill" members --json | grep -q '"vouched":true' || fail "the stored pool has lost its vouched member"
"$gradmill" members invitations --all --json | grep -q '"name":"guest".*"vouches":true' || fail "a stored invitation does not vouch"
! grep 'vouch for none' up.log || fail "up overlooks a vouched member"

# DiLoCo needs segments, which the pool's trusted worker does not take. A rented card alone waits,
# and finishes the running job once the operator vouches for it.
diloco_write rounds 8 2 4
train_alone rounds
start card worker --join "$(at_home "$(invitation worker)")" --dir rented-card
until_true grep -q 'slot 0' card.log
until_true grep -q 'has arrived' up.log
start submit submit rounds.json --out rounds
until_true eval "\"\$gradmill\" status rounds 2>&1 | grep -q 'members add KEY --vouch'"
"$gradmill" members set rented-card/worker.key.pub --vouch || fail "the card cannot be vouched for"
until_true eval '! runs submit'
cmp alone-rounds/model.safetensors rounds/model.safetensors || fail "one vouched card gives other weights"
