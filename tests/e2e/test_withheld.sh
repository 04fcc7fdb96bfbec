#!/bin/sh
# A stored broker has a job with twins whose second key has confirmed only its first steps (../stored/make_withheld).
# Every way to get weights must stop at those, also after a cancellation, and a move must keep the job's twins.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=always house_options=--no-segments
tar -C "$dir" --no-same-owner -xJf "$(dirname "$0")/../stored/store19-withheld.txz"
read -r vouched_job job confirmed confirmed_params alone <"$dir/expected.txt"

fetched_are_confirmed() { # OPTION...
    rm -rf "$dir/fetched"
    ask fetch "$job" --out "$dir/fetched" --json "$@" >"$dir/fetch.json" 2>"$dir/fetch.txt" || fail "fetch $*: $(cat "$dir/fetch.txt")"
    [ "$(number_field step <"$dir/fetch.json")" -le "$confirmed" ] || fail "fetch $* gives steps that one key computed"
}

all_ways_stop() {
    fetched_are_confirmed --best
    fetched_are_confirmed
    [ "$(text_field params <"$dir/fetch.json")" = "$confirmed_params" ] || fail "these are not the weights of step $confirmed"
    grep -q 'the latest that a second key has confirmed' "$dir/fetch.txt" || fail "fetch says $(cat "$dir/fetch.txt")"
    [ "$(number_field step <"$dir/fetched/log.jsonl")" = "$confirmed" ] || fail "the log has losses that nobody has confirmed"
    ! grep -q 'can install any weights' "$dir/fetched/README.md" || fail "the card blames these weights for later steps"
    ! ask fetch "$job" --step "$(job_number step)" --out "$dir/never" 2>"$dir/fetch.txt" || fail "--step gives withheld weights"
    grep -q "last confirmed ones are those after step $confirmed" "$dir/fetch.txt" || fail "fetch says $(cat "$dir/fetch.txt")"
}

broker_start
ask status "$vouched_job" --json | grep -q '"vouched_steps":20,' || fail "the record of the vouched steps is lost"
[ "$(job_number withheld_steps)" -gt 0 ] || fail "nothing is withheld"
all_ways_stop
fetched_are_confirmed --state
mv "$dir/fetched" "$dir/moving"
ask cancel "$job" >/dev/null 2>&1
until_true job_over
all_ways_stop
ask recheck "$job" --keep >/dev/null 2>&1 || fail "the buyer cannot accept the withheld steps"
[ "$(ask fetch "$job" --out "$dir/kept" --json 2>/dev/null | number_field step)" = "$(job_number step)" ] || fail "--keep gives nothing"
say "ok: a running and a cancelled job give only confirmed steps, unless the buyer chooses otherwise"

worker_start house
worker_start a
! ask submit --state "$dir/moving" 2>/dev/null || fail "a move drops the named second key"
rm "$dir/moving/second.txt"
job=$(ask submit --state "$dir/moving" --json 2>/dev/null | text_field job)
until_true job_says 'no other owner is connected'
worker_start b
job_wait
rm -rf "$dir/fetched"
same_params "a moved job with twins"
[ "$(job_number single_steps)" = "$confirmed" ] || fail "the moved job has lost its twins"
