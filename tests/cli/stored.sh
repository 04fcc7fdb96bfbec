#!/bin/sh
# State that earlier versions stored must load completely, and its jobs must end as they would have.
# This tries every sample that tests/stored/make wrote with those versions.
#
#   stored.sh GRADMILL
set -eu
. tests/cli/lib.sh

# Starts a broker on the stored folder, and sets $at to the options that reach it.
market_start() {
    : >broker.log
    "$gradmill" broker --key keys/broker.key --house keys/house.key.pub --listen tcp://127.0.0.1:0 \
        --dir broker "$@" >broker.log 2>&1 &
    running=$!
    until port=$(sed -n 's/^broker .* at tcp:.*:\([0-9]*\)$/\1/p' broker.log | head -n 1) && [ "$port" ]; do
        kill -0 $running 2>/dev/null || { cat broker.log; fail "the stored broker does not start"; }
        sleep 0.02
    done
    at="--broker tcp://127.0.0.1:$port --broker-key keys/broker.key.pub"
    # shellcheck disable=SC2086 # two options
    "$gradmill" worker --key keys/house.key $at --dir house --threads 1 >house.log 2>&1 &
    running="$running $!"
    [ -f segments.txt ] || return 0
    for name in worker twin; do
        [ -f keys/$name.key ] || continue
        # shellcheck disable=SC2086 # its return ends the segment that it was computing
        "$gradmill" worker --key keys/$name.key $at --dir $name --threads 1 >$name.log 2>&1 &
        running="$running $!"
    done
}

market_stop() {
    # shellcheck disable=SC2086 # numbers
    kill -KILL $running 2>/dev/null || true
}

sample_open() {
    "$gradmill" train jobs/job.json --out run --resume --json >resumed.txt || fail "the stopped run does not go on"
    [ "$(json params resumed.txt)" = "$(cat job.expected)" ] || fail "the stopped run ends in other weights"
    expect 0 . verify receipts
    expect 0 . price report
    expect 0 . bench --show report
    if [ -f invitation.txt ] || [ -f access.txt ]; then
        market_start
    else
        # A broker that was open by default waits for its operator's choice.
        expect 2 'once with --open .* with --closed' broker --key keys/broker.key --house keys/house.key.pub \
            --listen tcp://127.0.0.1:0 --dir broker
        market_start --open
    fi
    job=$(cat job.txt)
    # shellcheck disable=SC2086
    "$gradmill" status "$job" --wait --key keys/me.key $at >/dev/null 2>&1 || true
    # shellcheck disable=SC2086
    until "$gradmill" status "$job" --json --key keys/me.key $at >status.txt &&
        [ "$(json state status.txt)" != running ] && grep -q '"rechecking":false' status.txt; do
        sleep 0.1
    done
    grep -q '"doubtful_steps":0' status.txt || fail "the job ends in doubt: $(cat status.txt)"
    # shellcheck disable=SC2086
    expect 0 "$(cat market.expected)" fetch "$job" --out fetched --key keys/me.key $at
    case $sample in
    *store11-twins*) grep -q 'kept no record of who checked' fetched/README.md || fail "the model card hides a gap in the record" ;;
    *store13*) grep -q '"disputes":1,.*"unrecorded_steps":0' status.txt || fail "a dispute or a record is lost: $(cat status.txt)" ;;
    esac
    [ ! -f credits.txt ] || credits_add
    # shellcheck disable=SC2086
    [ ! -f missed.txt ] || expect 0 "$(cat missed.txt)" status sites --key keys/me.key $at
    [ ! -d site ] || site_check
    [ ! -f invitation.txt ] || members_check
    market_stop
}

# The broker is still closed, knows its members, and honours its invitation.
# shellcheck disable=SC2086
members_check() {
    expect 0 '^desk .* worker  *office' members --key keys/broker.key $at
    expect 0 . key new guest.key
    expect 7 'not a member' status --key guest.key $at
    [ "$(date +%Y)" -lt 2036 ] || return 0 # no invitation lasts more than ten years
    export XDG_CONFIG_HOME="$PWD/config"
    expect 0 'name  *guest' join --key guest.key \
        "broker $(tail -n 1 keys/broker.key.pub) at tcp://127.0.0.1:$port invitation $(cat invitation.txt)"
}

# Checks that a federated site still has its dataset and its spent privacy budget.
site_check() {
    "$gradmill" data show --dir site --json >shown.now || fail "a site's data does not open"
    for name in card steps budget_steps; do
        [ "$(json $name shown.now)" = "$(json $name shown.txt)" ] || fail "a site's $name was $(cat shown.txt)"
    done
}

# Checks that all accounts add up to the credits that were deposited.
credits_add() {
    json left status.txt >accounts.txt # what an open dispute holds
    # The operator comes last: asking for a worker's account can release pay, and with it a fee.
    for key in keys/me.key.pub keys/worker.key.pub keys/site.key.pub keys/twin.key.pub keys/forger.key.pub ''; do
        [ -z "$key" ] || [ -f "$key" ] || continue
        # shellcheck disable=SC2086
        "$gradmill" account $key --json --key keys/broker.key $at >account.txt || fail "no account of ${key:-the house}"
        head -n 1 account.txt >first.txt
        json free first.txt >>accounts.txt
        [ -z "$key" ] || json held first.txt >>accounts.txt
    done
    sum=$(awk '{ sum += $1 } END { printf "%.6f\n", sum }' accounts.txt)
    [ "$sum" = "$(cat credits.txt).000000" ] || fail "$(cat credits.txt) credits came in, and $sum are there"
}

running=
trap 'market_stop; rm -rf "$folder"' EXIT
for sample in "$sources"/tests/stored/*.tar.xz; do
    mkdir sample
    (cd sample && tar -xJf "$sample")
    cd sample
    sample_open
    cd ..
    rm -rf sample
    echo "$(basename "$sample" .tar.xz): all of it opens"
done
