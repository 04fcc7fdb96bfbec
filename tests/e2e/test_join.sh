#!/bin/sh
# `join` and the config file, jobs by name and by the start of their id, and `cancel --all`.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$(realpath "$1")"
job_write sweep 100000 1 0
job_write single 100000 1 0
broker_start --segments never
line="broker $(key_hex broker) at $address"
cd "$dir" || exit 1

as() { # USER VERB...
    user=$1
    shift
    XDG_CONFIG_HOME=$dir/home/$user "$gradmill" "$@"
}

expect() { # CODE PATTERN USER VERB...
    wanted=$1 pattern=$2
    shift 2
    as "$@" >out.txt 2>&1
    code=$?
    if [ $code -ne "$wanted" ] || ! grep -q -e "$pattern" out.txt; then
        fail "$*: expected $wanted and \"$pattern\", got $code: $(cat out.txt)"
    fi
}

running() { as "$1" status --json | grep -c '"state":"running"'; }

# A line that fails changes nothing, and one that is pasted from a mail works.
expect 2 'gradmill join first' ann status
expect 7 . ann join "broker $(key_hex house) at $address"
[ ! -e home/ann/gradmill/config.json ] || fail "a wrong broker was remembered"
expect 2 'cut off' ann join "$line invitation 0123"
expect 0 'public key' ann join "gradmill join ‘$line’"
first=$(sed -n 's/^public key *//p' out.txt)
echo "$line" | expect 0 "$first" ann join - || exit 1
[ "$(stat -c %a home/ann/gradmill/config.json)" = 600 ] || fail "others can read the config file"
# shellcheck disable=SC2086 # without its quotation marks
expect 0 "$(key_hex requester)" bob join $line --key requester.key
expect 0 . operator join "$line" --key broker.key

for _ in 1 2 3; do as ann submit sweep.json >/dev/null 2>&1 || fail "ann could not submit"; done
single=$(as ann submit single.json --json | text_field job)
other=$(cd / && as bob submit "$dir/sweep.json" --json | text_field job)

# An option beats the environment, which beats the file.
expect 0 "$other" ann status --key requester.key
(
    export GRADMILL_KEY=requester.key
    expect 0 "$other" ann status
    expect 0 "$single" ann status --key home/ann/gradmill/user.key
) || exit 1

expect 0 "$single" ann status single
expect 0 "$single" ann status "$(echo "$single" | cut -c1-8)"
expect 0 . ann explain single
expect 0 . ann verify single
expect 4 'receipts: no such file, folder or job' ann verify receipts
expect 2 'matches 3 jobs' ann verify sweep
expect 0 "$other" bob status sweep
expect 2 'matches 3 jobs' ann cancel sweep
expect 2 "is not a job's id" ann cancel ""
expect 2 "is not a job's id" ann cancel "$(echo "$single" | cut -c1-3)"
expect 2 "is not a job's id" bob cancel single
expect 2 usage ann cancel
[ "$(running operator)" -eq 5 ] || fail "a refused cancel ended a job"

expect 0 'no running jobs' operator cancel --all
expect 0 cancelled ann cancel --all sweep
[ "$(running ann)" -eq 1 ] || fail "cancel --all NAME left $(running ann) jobs"
again=$(as ann submit sweep.json --json | text_field job)
expect 0 "\"job\":\"$again\"" ann cancel sweep --json
expect 0 "$single" ann cancel --all
[ "$(running operator)" -eq 1 ] || fail "cancel --all did not leave just the other buyer's job"

# A damaged file is named, and does not matter to a command that gives everything.
echo '{"broker": 7}' >home/bob/gradmill/config.json
expect 3 'config.json: broker: expected a string' bob status
expect 0 "$other" bob status --broker "$address" --broker-key broker.key.pub --key requester.key
finish TERM broker
