#!/bin/sh
# Tests how `submit` and `verify` report a mock broker's replies: buyer_report.sh GRADMILL
# HOSTILE_BROKER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh

expect 0 . key new broker.key
mkfifo hold told
"$2" broker.key entry.cose <hold >told &
exec 9>hold # the broker ends with this script
read -r port <told
export GRADMILL_BROKER="tcp://127.0.0.1:$port" GRADMILL_BROKER_KEY=broker.key.pub GRADMILL_KEY=broker.key

says() { grep -q -- "$1" said.txt || fail "expected \"$1\": $(cat said.txt)"; }
lacks() { ! grep -q -- "$1" said.txt || fail "did not expect \"$1\": $(cat said.txt)"; }

# The job id selects the mock broker's reply. The first byte asks for segments (2: all replayed),
# the second for shards, and the third for a finished job of 2000 steps.
zeros=0000000000000000000000000000
expect 0 '^segments  *1000 steps by untrusted workers: 40 audited, 250 replayed .*, 100 drawn but not replayed' verify "0100$zeros"
says ' 25 % for a subtle forgery'
says " 26.5 % if that step's whole new state"
says '0 results proven wrong; 0 audits that a worker did not answer'
lacks '^wrong tasks\|^wrong work\|^audits'
expect 0 'bounds say nothing of the steps in segments' verify "0105$zeros"
says '^tasks  *5 results'
says '^wrong work'
expect 0 'replayed: a forged one is found, unless the two keys collude' verify "0200$zeros"
lacks '%'
# Only the job's record tells which steps trusted workers ran. The id's fourth byte asks the mock
# for a record in which they ran all.
expect 0 "leaves out the job's other steps" verify "010501${zeros#00}"
lacks 'on trusted workers\|operator\|owner'
expect 0 '^checks  *none to report' verify "000001${zeros#00}"
expect 0 '^checks  *none were needed: trusted workers ran all' verify "00000101${zeros#0000}"
expect 0 '^checks  *none to report' verify "0000$zeros"
lacks 'segments\|forged\|no bound\|^tasks'
expect 0 '"forged_step_found":0.25,"wrong_step_found":0.26[45]' verify "0100$zeros" --json
says '"segment_steps":1000,.*"segment_unreplayed":100'
expect 0 '"forged_step_found":null' verify "0000$zeros" --json

head -c 20000 /dev/zero >text.txt
echo '{ "model_type": "gpt2", "vocab_size": 256, "n_positions": 64, "n_embd": 64, "n_layer": 1, "n_head": 2 }' >config.json
submit() {
    cat >job.json <<END
{ "version": 1, "name": "a", "model": { "config": "config.json" }, "data": { "kind": "bytes", "path": "text.txt" }, "verify": { $1 },
  "train": { "steps": 1000, "batch": 64, "seq": 64, "dropout": 0, "optimizer": { "name": "sgd", "lr": 1 } } }
END
    shift
    expect 0 'warning: <?\[2J' submit job.json --id a "$@"
}
submit '"replicate": 0.01'
plain=$(sed -n 's/.*about \([0-9.]*\) <.*/\1/p' said.txt)
quoted=$(sed -n 's/.*with twins.* would cost \([0-9.]*\) <.*/\1/p' said.txt)
awk "BEGIN { exit !($quoted > 1.8 * $plain && $quoted <= 2 * $plain) }" || fail "$plain credits, and $quoted under two keys"
submit '' --json
says "about $quoted <"
says 'twins compute every step under two keys'
says '"event":"submitted".*"warning":"<\\u001[bB]'
exec 9>&-
wait $!
