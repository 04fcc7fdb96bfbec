#!/bin/sh
# Tests the output of `gradmill log` for a fake broker's transparency log, both intact and tampered
# with.
#
#   verify.sh GRADMILL LOG_SAMPLE
set -eu
sample=$2
. tests/cli/lib.sh

"$sample" write log 3 1
cp -r log old
"$sample" write log 4 1
vkey=$(cat log/public/vkey)
key=$(cat log/mine/key)

# ---- verify ----
expect 0 'is not authenticated' log verify log/public
[ "$(grep -c '^20' said.txt)" = 4 ] || fail "there are four days"
expect 0 '"vouched":true,.*"day":"2026-12-23"' log verify log/public --json --vkey "$vkey"
expect 7 'checkpoint: not signed by' log verify log/public \
    --vkey PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW
expect 3 'not a verifier key' log verify log/public --vkey "$key"
expect 4 'vkey: cannot open' log verify log
expect 2 'expected verify or witness' log look log/public
expect 2 'unexpected argument' log verify log/public more

expect 0 "^2026-12-29 .*[1-9]" log verify log/public --account "$key"
expect 0 '"free_nano":[0-9]*,"held_nano":[1-9]' log verify log/public --account "$key" --json

for day in 1 2 3; do
    expect 0 ": all that touched held $key" log verify log/public --entries log/mine/$day/*
done
mkdir some
cp log/mine/3/* some
find some -type f | sort | head -n 1 | xargs rm
expect 0 '^2026-12-29 .*: 1 missing' log verify log/public --account "$key" --entries some
expect 0 '^2026-12-23 0 tokens: [0-9]* missing' log verify log/public --account "$key" --entries some
echo other >some/other.cose
expect 7 'some: token [0-9a-f]* is not in the log (1 of' log verify log/public --entries some

cp -r log bad
printf 'x' | dd of=bad/public/tile/entries/001 bs=1 seek=5000 conv=notrunc 2>dd.txt
expect 7 'tile/entries/001: leaf [0-9]* in it is not what the log signed' log verify bad/public

# ---- settlements ----
expect 0 '^8453  *2026-12-25  *[0-9.]*  *1  0x' log verify log/public
expect 0 '"payouts":..*"chain":"8453"' log verify log/public --json
root=$(sed -n 's/.*"payouts":.*"root":"\([0-9a-f]*\)".*/\1/p' said.txt)
expect 0 'on chains' log verify log/public --claims 2026-12-25 --out claims
grep -q "\"root\":\"0x$root\"" claims/2026-12-25/8453-*/0x02*.json || fail "the claim is not of the root $root"
expect 0 '"total_nano":[1-9][0-9]*,"before_nano":0}' log verify log/public --since 2026-12-01 --json
expect 0 '"before_nano":[1-9]' log verify log/public --since 2026-12-26 --json
expect 2 'needs a day such as' log verify log/public --since 26.12.2026 --json
expect 4 'no settlement is of 2026-12-23' log verify log/public --claims 2026-12-23 --out claims

# ---- logs of several brokers that record each other's checkpoints ----
"$sample" write first 2 1
"$sample" write second 3 1
cp -r second older
"$sample" write second 5 1
"$sample" note first second/public
expect 0 'notes 1 times how far other logs were; 0 of' log verify first/public
"$sample" write second 6 1
expect 0 'notes 1 times how far other logs were; 1 of' log verify first/public --beside second/public
expect 0 '"others_noted":1,"others_compared":1' log verify first/public --beside second/public --json
expect 7 'older/public: has [0-9]* leaves, and never had' log verify first/public --beside older/public
"$sample" write older 9 2
expect 7 'older/public: HISTORY WAS REWRITTEN' log verify first/public --beside older/public

# ---- witness ----
expect 0 '^— gradmill/witness/' log witness log/public --state seen
[ "$(grep -c '^— ' said.txt)" = 3 ] || fail "it is signed by the log, twice, and by the witness"
"$sample" write log 6 1
expect 0 '^— gradmill/witness/' log witness log/public --state seen --vkey "$vkey"
cmp said.txt seen/checkpoint || fail "what is printed is what is kept"
expect 0 '"note":"gradmill/log/' log witness log/public --state seen --json
cp seen/checkpoint before

expect 7 'an old copy, or history was cut' log witness old/public --state seen
"$sample" write old 9 2
expect 0 'is not authenticated' log verify old/public
expect 7 'HISTORY WAS REWRITTEN' log witness old/public --state seen
"$sample" write other 1 1
expect 7 'seen/checkpoint: not signed by' log witness other/public --state seen
"$sample" write log 7 1
rm -r bad
cp -r log bad
printf 'xyz' | dd of="$(find bad/public/tile/1 -type f | sort | tail -n 1)" bs=1 seek=5 conv=notrunc 2>dd.txt
expect 7 'its tiles are not what its checkpoint signs' log witness bad/public --state seen
cmp seen/checkpoint before || fail "a refusal changed what the witness remembers"
expect 0 '^— gradmill/witness/' log witness log/public --state seen
expect 2 -- '--state is needed' log witness log/public
