#!/bin/sh
# Captures everything that a federated site sends, before encryption (tap.c), and checks that it
# reveals nothing of the site's records, people, files or secrets. This must hold when all goes
# well, when a job cannot read some or all records, and when the site's disk fails.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
base_make "$here"
private=$dir/site/private

notes_add() { "$gradmill" data add notes "$dir/$1" --policy "$dir/policy.json" --dir "$dir/site" --json; }
echo '{ "buyers": ["'"$(key_hex requester)"'"], "epsilon": 20, "delta": 1e-5 }' >"$dir/policy.json"
for patient in $(seq 200); do
    printf '{"person": "insured-%s", "prompt": "Sleeps badly, day %s:", "completion": " insomnia"}\n' "$patient" "$patient"
done >"$dir/notes.jsonl"
# This record's answer begins too late for any job below.
printf '{"person": "insured-0", "prompt": "%s", "completion": " insomnia"}\n' "$(seq -s ' ' 1000 1040)" >>"$dir/notes.jsonl"

# A record that no model could read is reported at once by `data add`, so that the owner can fix it.
{ cat "$dir/notes.jsonl" && echo '{"person": 1, "messages": [{"role": "nurse", "content": ""}]}'; } >"$dir/odd.jsonl"
notes_add odd.jsonl >"$dir/said.txt" 2>&1 && fail "a record that cannot be read was taken"
grep -q 'odd.jsonl:202: .*nurse' "$dir/said.txt" || fail "it does not say why: $(cat "$dir/said.txt")"
card=$(notes_add notes.jsonl | text_field card)

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
inside="env LD_PRELOAD=$2 GM_TAP=$dir/wire"
worker_start site
inside=

job_begin() { # NAME TOKENS SEED
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base" }, "adapter": { "rank": 2 },
  "data": { "kind": "private", "sets": [ "$card" ] },
  "train": { "steps": 2, "batch": 20, "seq": $2, "seed": $3 } }
END
    job_submit "$1"
}

steps_expect() { # COUNT WHAT
    job_wait
    [ "$("$gradmill" data show --dir "$dir/site" --json | number_field steps)" = "$1" ] || fail "the site showed that $2"
}

job_begin most 24 1
steps_expect 2 "it has a long record"
grep -q '200 of 201 records' "$dir/site.log" || fail "its owner is not told what was left out"
# A job for which no record is short enough must run like any other. The buyer chooses the
# tokenizer, so a refusal could reveal something about one person.
job_begin none 2 2
steps_expect 4 "no record is short enough"

cp -r "$private" "$dir/before"
find "$private/blobs" -type f -exec truncate -s 0 {} +
job_begin rows 24 3
until_true grep -aq 'records cannot be read here' "$dir/wire"
ask cancel "$job" >/dev/null 2>&1
job_begin text 8 4
until_true grep -aq 'texts cannot be read here' "$dir/wire"
grep -Eq 'private data: .*[0-9a-f]{12}' "$dir/site.log" || fail "its owner is not told which file it is"
finish TERM site

grep -aqF "$card" "$dir/wire" || fail "the tap hears nothing"
[ "$(grep -ao urn:gradmill:attestation "$dir/wire" | wc -l)" -ge 4 ] || fail "the tap hears no results"
python3 - "$dir/wire" "$dir/before" "$private" "$card" <<'END' || fail "something left"
import pathlib, sys
wire, kept = pathlib.Path(sys.argv[1]).read_bytes(), pathlib.Path(sys.argv[2])
blobs = [path for path in (kept / "blobs").iterdir() if len(path.name) == 64]
assert len(blobs) >= 4, blobs
secrets = [b"insured", b"insomnia", b"jsonl", sys.argv[3].encode()]
secrets += [name for path in blobs for name in (path.name[:12].encode(), bytes.fromhex(path.name[:16]))]
# Text, tokens and whose they are; the set's own files, with its secret. Runs of few values say nothing.
for path in blobs + [path for path in (kept / "sets" / "notes").iterdir() if path.name != "policy.json"]:
    data = path.read_bytes().replace(sys.argv[4].encode(), b"")
    secrets += [data[at:at + 24] for at in range(0, len(data) - 24, 4) if len(set(data[at:at + 24])) > 5]
found = [secret for secret in secrets if secret in wire]
print(f"{len(found)} of {len(secrets)} pieces are in the {len(wire)} bytes that left", found[:5])
sys.exit(bool(found))
END
