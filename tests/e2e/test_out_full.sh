#!/bin/sh
# `submit --out` must survive a disk that fills up at any of its files, and pay for only one job.
# The test needs root to mount a small tmpfs.
if [ "${2:-}" != inside ]; then
    unshare --mount true 2>/dev/null || exit 77
    exec unshare --mount sh "$0" "$1" inside
fi
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
job_write job 2 1 0
train_alone job
broker_start --segments never
worker_start house
mkdir "$dir/small"
mount -t tmpfs -o size=4k tmpfs "$dir/small" || exit 77
mounted=$dir/small
echo full >"$mounted/other"

waits_for() { # PATTERN
    runs submit || fail "submit did not wait for $1"
    grep -q "retrying: .*$1" "$dir/submit.log"
}
enlarge() { mount -o "remount,size=$1k" "$mounted"; }
submit() { start submit submit "$@" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"; }

submit "$dir/job.json" --out "$mounted/model"
until_true waits_for config.json
enlarge 24 # less than the weights alone
until_true waits_for 'no room for another'
enlarge $(($(du -sk "$mounted" | cut -f 1) + $(wc -c <"$dir/alone-job/model.safetensors") / 1024 + 4))
until_true waits_for '\(README.md\|provenance.json\)'
enlarge 1024
finish 0 submit
[ "$code" -eq 0 ] || fail "submit ended with $code"
cmp "$dir/alone-job/model.safetensors" "$mounted/model/model.safetensors" || fail "the weights differ"
for file in README.md log.jsonl loss.svg job.html; do
    [ -s "$mounted/model/$file" ] || fail "the result lacks $file"
done
[ "$(ask status --json | wc -l)" -eq 1 ] || fail "the job was submitted twice"

# A GRPO job's `submit` writes files while the job runs. No worker is there at first, so the disk
# can be filled between the submission and the first step.
finish TERM house
finish TERM broker
broker_start --segments always
rm "$dir/submit.log"
submit "$(dirname "$0")/../stored/rollouts1/job.json" --set objective.record=rollouts.jsonl --out "$mounted/fed"
until_true test -e "$mounted/fed/submitted-inputs.json"
cat /dev/zero >"$mounted/other" 2>/dev/null
worker_start house
until_true waits_for 'No space'
rm "$mounted/other"
finish 0 submit
[ "$code" -eq 0 ] || fail "the fed submit ended with $code"
[ "$(ask status --json | wc -l)" -eq 2 ] || fail "the fed job was submitted twice"
