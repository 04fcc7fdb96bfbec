#!/bin/sh
# A command must warn of exactly those options that have no effect in the way it was called. The
# warning comes before any work, so most of these commands can lack a file or a broker and end at
# once.
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export XDG_CONFIG_HOME="$folder"

ignores() { # OPTIONS COMMAND...
    wanted=$1
    shift
    expect '[0-9]' '' "$@"
    ! grep 'unknown option\|usage: ' said.txt || fail "$* is no command"
    warned=$(sed -n 's/.*warning: -*\([^ ]*\) has no effect.*/\1/p' said.txt | sort | xargs)
    [ "$warned" = "$wanted" ] || fail "$* warns of \"$warned\", and not of \"$wanted\""
}

job=00112233445566778899aabbccddeeff
mkdir tokens
while IFS='|' read -r wanted command; do
    # shellcheck disable=SC2086 # its words
    ignores "$wanted" $command
done <<END
each|account --each --json
|account --each
proxy quick threads|bench --show none --quick --threads 1 --proxy none --svg plot
broker-key|bench --broker-key none --out report
log|broker move none other --log log --json
dir public-log|broker check none --log log --dir other --public-log
http-token max-download operators-needed|broker --http-token t --max-download 1Mbit --operators-needed 1 --fee 1%
|broker --price 1 --deposit 2 --burn 1%
|broker --price 1 --fee 1% --burn 1% --http 127.0.0.1:0 --public-log
follow policy|data remove none --policy none --follow
|data add name none --policy none
half merge|fetch $job --out out --state --merge --half
|fetch $job --out out --merge --half
prompt-tokens|generate ./none --chat --prompt-tokens 1
key|init ./none none --key none --threads 1
threads|init ./none none --key none --threads 1 --for-broker
follow|log key --follow
claims out|log witness none --claims 2026-12-24 --out out --follow
follow out|log verify none --follow --out out
|log verify none --claims 2026-12-24 --out out
role|members --role worker --all
all|members set somebody --role worker --all
device|price none --device cpu --policy none
policy|price --device cpu --policy none
forged|simulate none --forged 1
JOB key|status $job --worker --key none --dir none
dir|status --dir none --wait
out wait|submit none --dry-run --out out --wait --budget 1
profile-out|train none --dry-run --profile-out trace --memory 1GiB
threads unpack|verify ./none --unpack out --threads 1
replay|verify ./tokens --unpack out --replay 1
set threads unpack|verify $job --unpack out --set a=1 --threads 1
|verify $job --job none --set a=1 --replay 1 --threads 1
http-token|worker --http-token none
END
expect 2 '--half has no effect with --state$' fetch $job --out out --state --half
GRADMILL_THREADS=1 ignores '' price none
ignores '' worker --http 127.0.0.1:0 --http-token none

# These commands must fail, since exit code 0 would claim a success that did not happen.
expect 2 'cannot --wait' status $job --worker --wait
job_write job 1
expect 0 params train job.json --out model --threads 1
status=0
"$gradmill" generate model --prompt 1 --tokens 2 --threads 1 >/dev/full 2>said.txt || status=$?
[ $status = 4 ] || fail "generate has lost its text, and ended with $status"
