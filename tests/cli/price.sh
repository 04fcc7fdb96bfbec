#!/bin/sh
# gradmill price: policies, commands that misbehave, and what is only claimed.
#
#   price.sh GRADMILL FIXED-REPORT
set -eu
fixed_report=$(realpath "$2")
. tests/cli/lib.sh

"$gradmill" key new worker.key >/dev/null
"$gradmill" key new broker.key >/dev/null
"$fixed_report" worker.key a.report 30

# Without a proof everything is claimed, whoever is trusted.
expect 0 'all of it is claimed' price a.report
expect 0 'all of it is claimed' price a.report --trust broker.key.pub
grep -q proven said.txt && ! grep -q 'nothing proven' said.txt && fail "something is proven"
"$gradmill" price a.report --json >price.json
grep -q '"rests_on":"claimed"' price.json || fail "--json does not say that it is claimed"
grep -q '"per_verified_exaflop":null' price.json || fail "an unproven operation has a price"
grep -q '"tensor_flops_per_s":{"tensor25/1":3000000000.0,"tensor24/1":4000000000.0,"tensor25/2":5000000000.0,"tensor24/2":6000000000.0,"int8/1":7000000000.0,"int8/2":7000000000.0}' price.json ||
    fail "--json has no rate of the tensor profiles"

# A kernel that is over three times as fast as a copy voids the claims.
"$fixed_report" worker.key uneven.report 31
expect 0 'stream made up is outside its own roofline' price uneven.report
expect 0 '"per_hour":0.0,' price uneven.report --json
expect 0 'cpu has no price.*measure again' bench --show uneven.report

# 64 MiB hold no reference model, so no speed is claimed for one either.
expect 0 'claimed for QLoRA: fits none of the reference models' price a.report
grep -q '"fine_tuning":{"basis":"claimed","lora":{"reference":"SmolLM2-135M","tokens_per_s":null,"fits":\[\]}' price.json ||
    fail "--json does not say what fits"

# Who signed it can be checked without a price.
expect 0 "valid, signed by $(sed -n '/^[0-9a-f]\{64\}/p' worker.key.pub | head -n 1)" verify a.report
expect 0 '"valid":true,"trusted":true,"proven":\[\]' verify a.report --key worker.key.pub --json
expect 7 'names neither its signer' verify a.report --key broker.key.pub
head -c 300 a.report >cut.report
expect 3 'not a token' verify cut.report

policy() { # TEXT: writes policy.json
    printf '%s' "$1" >policy.json
}
per_hour() { json per_hour "$1"; }

# Constants in a file: all 0 but memory's, fully counted.
policy '{"per_tflops_hour": 0, "per_gib_hour": 0, "per_100gbs_hour": 0, "claimed_share": 1}'
expect 0 '^0.000000 credits per hour' price a.report --policy policy.json
policy '{"per_tflops_hour": -1}'
expect 3 'policy.json:1: per_tflops_hour' price a.report --policy policy.json
policy '{"claimed_share": 1.5}'
expect 3 'claimed_share' price a.report --policy policy.json
policy '{"per_petaflops_hour": 1}'
expect 3 'per_petaflops_hour' price a.report --policy policy.json
policy '{"proof_age_max": "30"}'
expect 3 'proof_age_max.*expected a duration' price a.report --policy policy.json
policy '{"time_limit": "1s"}'
expect 3 'no use without' price a.report --policy policy.json
policy '{"command": []}'
expect 3 'array of 1 to' price a.report --policy policy.json
policy '{"command": "sh"}'
expect 3 'command' price a.report --policy policy.json
expect 4 'none.json' price a.report --policy none.json

# A command gets the report on its standard input and prints the price of an hour.
policy '{"command": ["sh", "-c", "cat >got.json; echo 12.5"]}'
expect 0 '^12.500000 credits per hour' price a.report --policy policy.json
grep -q '"verified":{"exact_flops_per_s":[0-9.e]*,"exact_flops":"claimed"' got.json ||
    fail "the command was not told what is claimed"
policy '{"command": ["sh", "-c", "echo 3"]}'
expect 0 '^3.000000 credits per hour' price a.report --policy policy.json
"$gradmill" price a.report --policy policy.json --json | grep -q '"per_hour":3.0,.*"policy":"command"' ||
    fail "--json has not the command's price"

# One that misbehaves is said to, and leaves nothing running.
policy '{"command": ["sh", "-c", "sleep 600 & sleep 600 # held"], "time_limit": "300ms"}'
expect 6 'still running after 0.3 s; it was killed' price a.report --policy policy.json
policy '{"command": ["sh", "-c", "exec >&-; sleep 600"], "time_limit": "300ms"}'
expect 6 'still running' price a.report --policy policy.json
policy '{"command": ["sh", "-c", "sleep 600 & echo $! >left.pid; echo 4"]}'
expect 0 '^4.000000' price a.report --policy policy.json
left=$(cat left.pid)
tries=0
while [ $((tries += 1)) -le 1000 ]; do
    state=$(sed -n 's/^State:[^A-Z]*\(.\).*/\1/p' "/proc/$left/status" 2>/dev/null || true)
    case $state in '' | Z) break ;; esac
done
case $state in '' | Z) ;; *) fail "what the command left behind still runs" ;; esac
policy '{"command": ["sh", "-c", "exit 1"]}'
expect 3 'ended with exit code 1' price a.report --policy policy.json
policy '{"command": ["sh", "-c", "kill -9 $$"]}'
expect 3 'ended by signal 9' price a.report --policy policy.json
policy '{"command": ["sh", "-c", "echo cheap"]}'
expect 3 'printed "cheap", expected one number' price a.report --policy policy.json
for wrong in -1 nan inf '1 2' '' 0x10 1e999; do
    policy "{\"command\": [\"echo\", \"$wrong\"]}"
    expect 3 'expected one number' price a.report --policy policy.json
done
policy '{"command": ["yes"]}'
expect 3 'printed 256 bytes or more' price a.report --policy policy.json
policy '{"command": ["no-such-program-anywhere"]}'
expect 4 'cannot be started' price a.report --policy policy.json

# What is no report, and one that another key signed.
expect 3 'worker.key.pub: ' price worker.key.pub
cp a.report changed.report
printf 'changed' | dd of=changed.report bs=1 seek="$(($(wc -c <a.report) - 10))" conv=notrunc 2>/dev/null
expect 7 'changed.report: ' price changed.report
expect 2 'price' price
