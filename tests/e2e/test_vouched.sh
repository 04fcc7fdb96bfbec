#!/bin/sh
# Jobs with the default checks wait beside a lone stranger, and say what can be done. Once the operator vouches for that
# key, it finishes them alone, for the price of one run. DiLoCo's replicas get second keys too.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"
replicas=
segments=always

names_ways_out() { grep -q 'another invitation.*members add KEY --vouch.*verify.replicate=0'; }
quote_waits() { ask submit "$dir/$1.json" --dry-run 2>/dev/null | tr '\n' ' ' | names_ways_out; }
submit() {
    rm -rf "$dir/fetched"
    job=$(ask submit "$dir/$1.json" --budget 100 --json 2>"$dir/submit.txt" | text_field job)
    [ -n "$job" ] || fail "$1 was not submitted: $(cat "$dir/submit.txt")"
}
vouch() { operate members add "$dir/a.key.pub" "$1" >/dev/null || fail "the operator cannot give $1"; }

job_write job 24 2 0.05
diloco_write rounds 24 2 4
broker_start --price 1000000
worker_start house --no-segments
worker_start a
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits came in"

(umask 022 && operate invite --vouch >"$dir/invitation.txt" 2>/dev/null)
[ "$(stat -c %a "$dir/invitation.txt")" = 600 ] || fail "other users can read a vouching invitation"

for kind in job rounds; do
    train_alone "$kind"
    until_true quote_waits "$kind"
    submit "$kind"
    names_ways_out <"$dir/submit.txt" || fail "submit does not say that $kind waits: $(cat "$dir/submit.txt")"
    until_true job_says 'no other owner is connected.*--vouch.*verify.replicate=0'
    [ "$(job_number step)" = 0 ] || fail "the buyer pays for steps that nobody can confirm"
    ! ask fetch "$job" --out "$dir/untrained" 2>/dev/null || fail "untrained weights pass as a result"
    ask status "$job" --json | grep -q '"usable":false' || fail "a job without weights is called usable"
    grep -q 'any worker of this broker may read' "$dir/submit.txt" || fail "submit relies on an agreement in silence"
    vouch --vouch
    job_wait
    same_params "$kind on a vouched key"
    [ "$(job_number vouched_steps)" = "$(job_number step)" ] || fail "the status does not count the vouched steps"
    grep -q 'A vouched key alone' "$dir/fetched/README.md" || fail "the model card does not say who computed it"
    once=$(job_text cost)

    vouch --no-vouch
    worker_start b
    submit "$kind"
    job_wait
    same_params "$kind on two strangers' keys"
    [ "$(job_number confirmed_steps)" = "$(job_number step)" ] || fail "two keys have not confirmed all of $kind"
    awk "BEGIN { exit !($(job_text cost) > 1.5 * $once) }" || fail "twins cost $(job_text cost), and one run $once"
    ask verify "$job" --job "$dir/$kind.json" >"$dir/verify.txt" 2>&1 || fail "verify --job: $(cat "$dir/verify.txt")"
    worker_leave b
done
