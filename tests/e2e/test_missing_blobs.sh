#!/bin/sh
# If a paid job's blobs are missing when the broker starts, the job is paused. It continues however
# they come back, and gives the weights of `gradmill train`. A finished job loses nothing either.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
blobs=$dir/broker/blobs

is_missing() { job_text text | grep -q 'the broker is missing'; }
is_whole() { "$gradmill" broker check "$dir/broker" >"$dir/check.txt" 2>&1; }
is_back() { job_text text | grep -qv 'the broker is missing'; }

# Kills the broker in the middle of the job, and moves its blobs to $dir/away.
blobs_lose() {
    until_true job_at $(($(job_number step) + 3))
    finish KILL broker
    rm -rf "$dir/away"
    mv "$blobs" "$dir/away"
    mkdir "$blobs"
}

half_copy() { # 0|1: which half
    odd=$1
    for file in "$dir"/away/*; do
        odd=$((1 - odd))
        if [ "$odd" = 1 ]; then cp -p "$file" "$blobs"; else head -c 3 "$file" >"$blobs/${file##*/}"; fi
    done
}

paused_start() {
    broker_start --price 1000000
    { [ "$(job_text state)" = running ] && is_missing; } || fail "not paused: $(job_text text)"
    say "ok: $(job_text text)"
    ask explain "$job" | grep -q 'missing' || fail "explain does not say why"
    until_true grep -q "job $job is paused" "$dir/broker.log"
    left=$(job_text left)
    step=$(job_number step)
}

goes_on() { # HOW
    until_true job_at $((step + 1))
    ! grep -q 'goes back' "$dir/broker.log" || fail "$1: work was lost"
    say "ok: it goes on after $1"
}

submit_again() {
    again=$(ask submit "$dir/lost.json" --budget 40 --json "$@" 2>/dev/null | text_field job)
    [ "$again" = "$job" ] || fail "the same submit gave job $again, not $job"
    [ "$(add "$(account_of requester free)")" = 60.000000000 ] || fail "the buyer paid again"
    until_true is_back
}

job_write lost 90 2 0.2 64
train_alone lost
broker_start --price 1000000
worker_start house
worker_start a
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "no credits came in"
job=$(ask submit "$dir/lost.json" --budget 40 --id first --json 2>/dev/null | text_field job)

# The broker starts while the blobs are being copied back: half are complete, and the rest
# truncated.
blobs_lose
is_whole && fail "check calls it whole"
half_copy 0
# Most blobs only await garbage collection, so the job may need none of the truncated half.
! is_whole || half_copy 1
paused_start
finish TERM broker
paused_start
[ "$(job_text left)" = "$left" ] || fail "money moved"
cp "$dir"/away/* "$blobs"
goes_on "a copy"

# The blobs come back because another folder replaces the empty one, as with a mount.
blobs_lose
cp -a "$dir/away" "$dir/earlier"
paused_start
mv -T "$dir/away" "$blobs"
goes_on "a mount"

# The blobs are lost for good, and the buyer submits the job again, first without its --id and then
# with it.
blobs_lose
paused_start
submit_again
grep -q "goes back from step $step to step 0" "$dir/broker.log" || fail "it did not begin again"
job_says 'because the broker lost the blobs' || job_at "$step" || fail "the job does not say why it went back"
blobs_lose
paused_start
submit_again --id first
job_wait
same_params "a job whose blobs were missing four times"
! grep -q 'no valid answer\|is banned' "$dir/broker.log" || fail "a worker was blamed"
sum=$(add "$(account_of requester free)" "$(account_of a free)" "$(account_of a held)" "$(account_of "" free)")
[ "$sum" = 100.000000000 ] || fail "there are $sum credits of 100"

# While a finished job's recipe is missing, it might refer to any blob, so none is
# garbage-collected.
finish TERM broker
rm -r "$dir/fetched" "$dir/away"
mkdir "$dir/away"
cp -p "$dir"/earlier/* "$blobs"
grep -la lost "$blobs"/* | xargs mv -t "$dir/away"
broker_start --price 1000000
job_text text | grep -q "^done; the broker is missing the job's recipe" || fail "it says: $(job_text text)"
finish TERM broker
broker_start --price 1000000
is_missing || fail "the finished job does not say what is missing"
count=$(find "$blobs" -type f | wc -l)
mv "$dir"/away/* "$blobs"
until_true is_back
is_swept() { [ "$(find "$blobs" -type f | wc -l)" -lt "$count" ]; }
until_true is_swept
same_params "a finished job whose recipe was missing"
is_whole || fail "damaged: $(cat "$dir/check.txt")"
