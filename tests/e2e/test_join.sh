#!/bin/sh
# Tests `gradmill join` and its config file, selecting jobs by name or id prefix, and `cancel
# --all`.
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

# A `join` that fails must leave the config unchanged. An invitation that is pasted from an e-mail,
# with curly quotes, must work.
expect 2 'gradmill join first' vision status
expect 7 . vision join "broker $(key_hex house) at $address"
[ ! -e home/vision/gradmill/config.json ] || fail "a wrong broker was remembered"
expect 2 'cut off' vision join "$line invitation 0123"
expect 0 'public key' vision join "gradmill join ‘$line’"
first=$(sed -n 's/^public key *//p' out.txt)
echo "$line" | expect 0 "$first" vision join - || exit 1
[ "$(stat -c %a home/vision/gradmill/config.json)" = 600 ] || fail "others can read the config file"
# shellcheck disable=SC2086 # without its quotation marks
expect 0 "$(key_hex requester)" speech join $line --key requester.key
expect 0 . operator join "$line" --key broker.key

for _ in 1 2 3; do as vision submit sweep.json --workers any >/dev/null 2>&1 || fail "vision could not submit"; done
single=$(as vision submit single.json --json | text_field job)
other=$(cd / && as speech submit "$dir/sweep.json" --workers any --json | text_field job)

# An option overrides the environment, which overrides the config file.
expect 0 "$other" vision status --key requester.key
(
    export GRADMILL_KEY=requester.key
    expect 0 "$other" vision status
    expect 0 "$single" vision status --key home/vision/gradmill/user.key
) || exit 1

expect 0 "$single" vision status single
expect 0 "$single" vision status "$(echo "$single" | cut -c1-8)"
expect 0 . vision explain single
expect 0 . vision verify single
mkdir single
expect 4 'no tokens in this folder' vision verify single
expect 4 'the job has no checkpoint yet' vision verify single --job single.json
expect 0 . vision submit single.json --dry-run
expect 4 'receipts: no such file, folder or job' vision verify receipts
expect 2 'matches 3 jobs' vision verify sweep
expect 0 "$other" speech status sweep
expect 2 'matches 3 jobs' vision cancel sweep
expect 2 "is not a job's id" vision cancel ""
expect 2 "is not a job's id" vision cancel "$(echo "$single" | cut -c1-3)"
expect 2 "is not a job's id" speech cancel single
expect 2 usage vision cancel
[ "$(running operator)" -eq 5 ] || fail "a refused cancel ended a job"

expect 0 'no running jobs' operator cancel --all
expect 0 cancelled vision cancel --all sweep
[ "$(running vision)" -eq 1 ] || fail "cancel --all NAME left $(running vision) jobs"
again=$(as vision submit sweep.json --json | text_field job)
expect 0 "\"job\":\"$again\"" vision cancel sweep --json
expect 0 "$single" vision cancel --all
[ "$(running operator)" -eq 1 ] || fail "cancel --all did not leave just the other buyer's job"

# A damaged config file is named in the error, but is ignored if options give all settings.
echo '{"broker": 7}' >home/speech/gradmill/config.json
expect 3 'config.json: broker: expected a string' speech status
expect 0 "$other" speech status --broker "$address" --broker-key broker.key.pub --key requester.key
finish TERM broker
