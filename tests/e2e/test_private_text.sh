#!/bin/sh
# Three medical practices fine-tune an adapter on their patients' notes by federated learning. The
# notes never leave the sites, so the tokenizer is sent to them. One practice adds notes during the
# training.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
sites="1 2 3"

base_make "$here"

note_write() { # PATIENT: a line
    printf '{"person": "patient %s", "text": "The patient sleeps well and eats well, day %s."}\n' "$1" $(($1 % 7))
}
# Differential privacy needs more noise the fewer people there are, so the test has as many patients
# as it can afford.
echo '{ "buyers": ["'"$(key_hex requester)"'"], "epsilon": 20, "delta": 1e-5, "noise": 0.6 }' >"$dir/policy.json"
for site in $sites; do
    for patient in $(seq 660); do
        note_write $((patient % 600 + 1))
    done >"$dir/notes$site.jsonl"
    "$gradmill" data add "notes$site" "$dir/notes$site.jsonl" --policy "$dir/policy.json" \
        --dir "$dir/site$site" --json >"$dir/site$site.txt" || fail "site $site keeps no notes"
done
text_field card <"$dir/site1.txt" | grep -q '^notes1:text:text:600:' || fail "the card: $(cat "$dir/site1.txt")"
echo '{"person": "a", "system": "Be brief.", "messages": []}' >"$dir/lossy.jsonl"
! "$gradmill" data add lossy "$dir/lossy.jsonl" --policy "$dir/policy.json" --dir "$dir/site1" 2>"$dir/said.txt" ||
    fail "a site takes a record of which it would lose a part"
grep -q 'lossy.jsonl:1: "system" would be left out' "$dir/said.txt" || fail "$(cat "$dir/said.txt")"
note_write 3 >"$dir/public.jsonl"

cat >"$dir/notes.json" <<END
{ "version": 1, "name": "notes", "model": { "base": "base" }, "adapter": { "rank": 2 },
  "data": { "kind": "private", "path": "public.jsonl",
            "sets": [ "$(text_field card <"$dir/site1.txt")", "$(text_field card <"$dir/site2.txt")",
                      "$(text_field card <"$dir/site3.txt")" ] },
  "train": { "steps": 3, "batch": 120, "seq": 16, "rounds": { "local_steps": 5, "lr": 4 },
             "optimizer": { "name": "sgd", "lr": 1 }, "schedule": { "name": "constant" } } }
END

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
for site in $sites; do
    worker_start "site$site"
done
echo '{{ messages }}' >"$dir/own.jinja"
! ask submit "$dir/notes.json" --set chat_template=own.jinja 2>"$dir/said.txt" ||
    fail "sites are asked to run a template"
grep -q 'only the built-in chat templates' "$dir/said.txt" || fail "$(cat "$dir/said.txt")"
job_submit notes
job_wait
market_fetch
[ -f "$dir/fetched/adapter_model.safetensors" ] || fail "no adapter: $(ls "$dir/fetched")"
losses=$(sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' "$dir/fetched/log.jsonl" | tr '\n' ' ')
echo "$losses" | awk '{ exit !(NF == 4 && $4 < $1 - 0.1) }' || fail "it did not learn: $losses"
for site in $sites; do
    [ "$("$gradmill" data show --dir "$dir/site$site" --json | number_field steps)" = 15 ] ||
        fail "site $site did not pay for each of its steps"
done
say "ok: learnt from notes that stayed, losses $losses"
# The notes must not appear in the files of the broker or the trusted worker.
! grep -rlq 'patient 4[0-9]' "$dir/broker" "$dir/house" || fail "the broker has a note"
