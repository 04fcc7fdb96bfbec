#!/bin/sh
# Tests how a user's data files become samples: compression, CSV tables, validation splits, and the
# messages about them.
set -eu
. tests/cli/lib.sh

job_write job 1
sed -i 's/"vocab_size": 256/"vocab_size": 379/' config.json
expect 0 params train job.json --out base
cp "$sources/tests/foundations/text/gpt2.json" base/tokenizer.json
echo '{"eos_token": "<|end|>"}' >base/tokenizer_config.json

# text_job DATA [TRAIN]: writes the job text.json, with these extra fields in "data" and "train".
text_job() {
    printf '{"version": 1, "name": "text", "model": {"base": "./base"}, "data": {"kind": "text", %s},
 "train": {"steps": 1, "batch": 2, "seq": 16%s}}\n' "$1" "${2:-}" >text.json
}
weights() {
    rm -rf out
    params text.json out --threads 1
}
# says TEXT: checks that the last command printed TEXT, ignoring line breaks.
says() {
    tr '\n' ' ' <said.txt | grep -qF -e "$1" || fail "\"$1\" is not in: $(cat said.txt)"
}
answers() { # PROMPT COMPLETION COUNT
    seq "$3" | sed "s/.*/{\"prompt\": \"$1 &\", \"completion\": \" $2\"}/"
}

# The same records give the same weights, however they are stored.
answers en yes 95 >en.jsonl
answers fr oui 5 >fr.jsonl
cat en.jsonl fr.jsonl >sorted.jsonl
text_job '"path": "sorted.jsonl"'
want=$(weights)
{ gzip <en.jsonl && gzip <fr.jsonl && printf '\0\0'; } >members.data
text_job '"path": "members.data"'
[ "$(weights)" = "$want" ] || fail "gzip with two members"
{ echo 'Question;Answer' && cut -d '"' -f 4,8 sorted.jsonl | tr '"' ';'; } | tr '\n' '\r' |
    iconv -t UTF-16 | gzip >table.csv.gz
text_job '"path": "table.csv.gz", "columns": {"prompt": "question", "completion": "answer"}'
[ "$(weights)" = "$want" ] || fail "a compressed table in UTF-16"
text_job '"path": "table.csv.gz", "columns": {"question": "prompt"}'
expect 3 'data.columns.question: is no field of a record' train text.json --dry-run

# CSV rows may cross the boundaries of the read buffer. One row here is longer than two buffers.
awk 'BEGIN { print "text,pad"; for (i = 1; i <= 600; i++) {
    printf "\"a\r\n%d\",\"", i; for (j = 0; j < (i == 300 ? 90000 : 150); j++) printf "%d\"\"\r\n", j
    printf "\"\r\n" } }' | gzip -1 >long.csv.gz
seq 600 | sed 's/.*/{"text": "a\\n&"}/' >long.jsonl
text_job '"path": "long.jsonl"'
long=$(weights)
text_job '"path": "long.csv.gz"'
[ "$(weights)" = "$long" ] || fail "long rows"

# A damaged gzip file must be refused, and never used in part.
gzip <sorted.jsonl >whole.gz
text_job '"path": "bad.jsonl.gz"'
head -c $(($(wc -c <whole.gz) - 1)) whole.gz >bad.jsonl.gz
expect 3 'bad.jsonl.gz: the gzip file is truncated' train text.json --dry-run
cat whole.gz fr.jsonl >bad.jsonl.gz
expect 3 'bad.jsonl.gz: the gzip file is damaged' train text.json --dry-run
tar -czf bad.jsonl.gz sorted.jsonl
expect 3 'is a tar archive' train text.json --dry-run

# A sorted file gives an unrepresentative validation split. That draws a warning, unless the job
# sets "shuffle" explicitly.
text_job '"path": "sorted.jsonl"'
expect 0 'warning: the last 5 samples' train text.json --dry-run
expect 0 'warning: the last 5 samples' grad text.json --out g.safetensors
text_job '"path": "sorted.jsonl", "validation": {"share": 0.05, "shuffle": false}'
expect 0 '"tail_differs":false' train text.json --dry-run --json
[ "$(weights)" = "$want" ] || fail '"shuffle": false holds out other samples'
text_job '"path": "sorted.jsonl", "validation": {"share": 0.2, "shuffle": true}'
expect 0 '20 held out' train text.json --dry-run
says 'reads the same 8 of the 20 validation samples; "eval_batches": 10'
! grep warning said.txt | grep -qv "times as much" || fail "a shuffled share is warned of"
[ "$(weights)" = "$(weights)" ] || fail "the draw is not repeatable"

# With a separate validation file, all of the data is used for training, and the validation loss
# comes from that file.
text_job '"path": "en.jsonl", "validation": 0'
want=$(weights)
text_job '"path": "en.jsonl", "validation": "fr.*"'
[ "$(weights)" = "$want" ] || fail "a validation file changes the training"
mv out/log.jsonl file.log
expect 0 '"training_samples":95,"validation_samples":5,' train text.json --dry-run --json
text_job '"path": "sorted.jsonl"'
[ "$(weights)" = "$want" ] || fail "the same 95 samples give other weights"
loss=$(json loss_validation file.log)
[ "${loss:-none}" = "$(json loss_validation out/log.jsonl)" ] || fail "another validation loss"
text_job '"path": "*.jsonl", "validation": "./fr.jsonl"'
expect 3 'both "path" and "validation" match this file' train text.json --dry-run
cp en.jsonl copy.jsonl
text_job '"path": "en.jsonl", "validation": "copy.jsonl"'
expect 3 'validation samples are also trained on' train text.json --dry-run
expect 0 'a copy of the training data' train text.json --out copied --set allow=leaked_validation
text_job '"path": "en.jsonl", "validation": "0.1"'
expect 3 'write a share as a number' train text.json --dry-run

# A dataset of raw bytes can have a validation file too.
seq 7000 7100 >held.txt
sed 's/"validation": [0-9.]*/"validation": "held.txt"/' job.json >bytes.json
expect 0 'validation' train bytes.json --out bytes
echo 1 >held.txt
expect 3 'held.txt is too short for one sample' train bytes.json --dry-run

# The dry run shows which text counts in the loss, with terminal control characters escaped.
cat >shown.jsonl <<'END'
{"prompt": "\u001b[2J\n", "completion": "\u202e\""}
{"prompt": "q", "completion": "zqxjkvzqxjkvzqxjkvzq"}
{"prompt": "zqxjkvzqxjkvzqxjkvzq", "completion": "w"}
END
text_job '"path": "shown.jsonl", "validation": 0'
expect 0 '^truncated  *1 of 3 documents, 1 without the end mark$' train text.json --dry-run
says '  context  "\u001b[2J\n"   LEARNED  "\u202e\"<|end|>"'
says '17 to 32          2  ###'
says 'warning: 1 document is dropped because the prompt alone fills "seq": 16'
says 'warning: truncation cuts the end mark off 1 document'
"$gradmill" train text.json --dry-run --json 2>/dev/null | python3 -c '
import json, sys
data = json.load(sys.stdin)["data"]
assert (data["truncated"], data["end_mark_cut"], data["dropped"]) == (1, 1, 1), data
assert sum(each["documents"] for each in data["lengths"]) == 3, data
learned = {s["text"] for each in data["samples"] for s in each["spans"] if s["learned"]}
assert learned == {"\u202e\"<|end|>", "zqxjkvzqxjkvzqxj"}, learned' || fail "--json"
tail -n 1 shown.jsonl >long-prompt.jsonl
text_job '"path": "long-prompt.jsonl"'
expect 3 'every prompt is too long for "seq": 16.* have 20 tokens' train text.json --dry-run
