#!/bin/sh
# A broker serves strangers only with --open, and they get a dataset only if its buyer has agreed.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
cd "$dir" || exit 1
export XDG_CONFIG_HOME="$dir/config"
broker_access= # This story makes both choices itself.

# ends CODE WORDS COMMAND...: the command must exit with CODE and print WORDS.
ends() {
    expected=$1 words=$2 got=0
    shift 2
    "$@" >said.txt 2>&1 || got=$?
    [ "$got" -eq "$expected" ] && grep -q -e "$words" said.txt && return 0
    fail "$*: exit code $got: $(cat said.txt)"
}
needs_consent() { ends 2 'is open.*--workers any' ask submit "$@"; }
blobs() { find broker/blobs -type f | sort; }

job_write early 100000 2 0
job_write late 4 2 0
broker_start
grep -q 'is closed.*gradmill invite.*--open' broker.log || fail "a new broker does not say how to let people in"
ends 7 'not a member' ask submit early.json
operate members add requester.key.pub --role buyer >/dev/null || fail "no buyer"
# An agreement that covers only members must not outlast the opening.
early=$(ask submit early.json --id early --workers any --json | text_field job)
[ -n "$early" ] || fail "a closed broker took no job"

finish TERM broker
broker_start --open
finish TERM broker
broker_start
ends 0 'booked before' ask submit early.json --id early
sed -i 's/differ/are secret/' text.txt
before=$(blobs)
needs_consent late.json
needs_consent late.json --out model
needs_consent late.json --sweep train.seed=1,2 --out runs
ends 0 '"needs_workers":true' ask submit late.json --dry-run --json
ends 0 '"needs_workers":false' ask submit late.json --dry-run --json --workers any
ends 2 'knows no "any"' ask submit late.json --workers any,any
ends 2 reserved operate members add house.key.pub --name Any
ends 2 reserved operate invite --group any
[ "$(blobs)" = "$before" ] || fail "a refused job has uploaded something"
ends 0 '^job' ask submit late.json --set name=named --workers house.key.pub
needs_consent late.json
ends 0 '^job' ask submit late.json --workers any

# The stranger works for a job whose buyer has agreed, and never for the one of the closed broker.
worker_start house
worker_start stranger
train_alone late
job_until late has_tokens stranger attestation
job=$early
until_true job_at 5
ends 0 'while the broker was closed' ask explain "$early"
! grep -rqaP 'd\x00*i\x00*f\x00*f\x00*e\x00*r' stranger || fail "a stranger has the data of the closed broker's job"
grep -rqaP 'd\x00*i\x00*f\x00*f\x00*e\x00*r' house || fail "the search for the data cannot find it"

# A moved job needs the agreement too, which holds for one broker's key alone.
ends 0 . ask fetch "$early" --state --out moved
for name in stranger house broker; do finish TERM $name; done
rm -r broker broker.key broker.key.pub
key_make broker
broker_start --open
needs_consent --state moved
ends 0 'to be asked again, delete' ask submit --state moved --workers any
ends 0 '^job' ask submit late.json
rm "$(consent_folder)/$(key_hex broker)"
needs_consent late.json
