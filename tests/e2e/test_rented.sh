#!/bin/sh
# A rented machine that cannot work must report why, to its owner and in the operator's list of
# workers.
# shellcheck disable=SC2034 # job_write then leaves twins at their default
GM_E2E_TWINS=yes
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
export CUDA_VISIBLE_DEVICES='' OCL_ICD_VENDORS=/dev/null XDG_CONFIG_HOME="$dir/home"
listed() { operate status | grep "^$(key_hex "$1")" | grep -q -e "$2"; } # WORKER TEXT
top_says() { "$gradmill" top --dir "$dir/$1" --json 2>/dev/null | grep -q -e "$2"; }
ended() { wait "$(pid_of "$1")" && code=0 || code=$?; rm "$dir/$1.pid"; }
job_write job 40 1 0
segments=always
broker_start --heartbeat 1s
worker_start house --no-segments --device all
until_true grep -q 'warn .*only the CPU, because no GPU was found' "$dir/house.log"
worker_start bare --device gpus
ended bare
[ "$code" -ne 0 ] || fail "--device gpus has worked without a GPU"
grep -q 'no GPU was found' "$dir/bare.log" || fail "--device gpus does not say what it lacks"

# Each machine is alone with the job, and so gets work only if it is vouched for.
for name in small broken; do
    key_make $name
    operate members add "$(key_hex $name)" --vouch >/dev/null || fail "an open broker takes no vouching"
done

# A file size limit imitates a disk that is too small for the job's data.
head -c 3000000 /dev/zero | tr '\0' x >>"$dir/text.txt"
job_submit job
(trap '' XFSZ && ulimit -f 1000 && worker_start small)
until_true top_says small 'a task has failed: .*too large'
kill -KILL "$(pid_of small)"

worker_start broken --lie garbage --label i-0abc --exit-when-idle 8s
until_true listed broken 'label "i-0abc".*TROUBLE: slot 0 has failed [0-9]* times in a row'
until_true eval "ask status $job | grep -q 'rests after repeated failures'"
ended broken
[ "$code" -eq 0 ] || fail "the broken card has ended with $code"
until_true listed broken 'left 20.*no useful work'
until_true listed small 'left 20.*went silent'
! { ask offers && ask explain "$job" && ask status; } | grep i-0abc || fail "a buyer sees a label"

operate invite --role worker --uses 3 >"$dir/invitation.txt" || fail "no invitation"
! XDG_CONFIG_HOME="$dir/pod" "$gradmill" worker --join "$(cat "$dir/invitation.txt")" --dir "$dir/pod" --device gpus \
    --label i-0def || fail "a member has worked without a GPU"
operate status | grep 'label "i-0def".*left 20.*no GPU was found' || fail "the operator cannot see the machine without a GPU"
operate members ban "$(key_hex small)" || fail "no ban"
listed small 'no longer a member' || fail "the list hides a ban"
"$gradmill" join - --name desk-1 <"$dir/invitation.txt" || fail "the first machine has not joined"
"$gradmill" join - --name desk-2 <"$dir/invitation.txt" 2>&1 | grep 'already has the name "desk-1"' ||
    fail "two machines have become one member in silence"
