#!/bin/sh
# JSON that would take too much memory to parse must be refused with that reason, in every kind of
# input file.
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh

# nested COUNT: prints a JSON object with an array of COUNT + 1 empty objects.
nested() {
    printf '{"a":['
    yes '{},' | head -n "$1" | tr -d '\n'
    printf '{}]}'
}
nested 4000000 >large.json # 12 MB, which would take 1.1 GB

job_write job 1
sed -i 's/"vocab_size": 256/"vocab_size": 379/' config.json
expect 0 params train job.json --out base
cp "$sources/tests/foundations/text/gpt2.json" base/tokenizer.json
cat >text.json <<'END'
{"version": 1, "name": "text", "model": {"base": "./base"}, "data": {"kind": "text", "path": "text.jsonl"},
 "train": {"steps": 1, "batch": 1, "seq": 8}}
END

cause='too many JSON values: .* limit of'
{ echo '{"text": "a"}' && cat large.json; } >text.jsonl
expect 5 "text.jsonl:2: $cause 1.00 GiB" train text.json --out refused
cp large.json base/tokenizer_config.json
expect 5 "tokenizer_config.json: $cause 256 MiB" train text.json --out refused
cp large.json base/tokenizer.json
expect 5 "tokenizer.json:1: $cause 1.00 GiB" train text.json --out refused
{ printf '\012\033\267\0\0\0\0\0' && cat large.json; } >large.safetensors # 12,000,010 bytes follow
sed 's/"init_seed": 5/"weights": "large.safetensors"/' job.json >weights.json
expect 5 "large.safetensors: its header: $cause 256 MiB" train weights.json --out refused

# Braces inside a string must not count as objects, even after an escaped quote.
rm base/tokenizer_config.json
cp "$sources/tests/foundations/text/gpt2.json" base/tokenizer.json
{
    printf '{"text": "%s", "other": "\\"' "$(seq 1 400 | tr '\n' ' ')"
    head -c 5000000 /dev/zero | tr '\0' '{'
    echo '"}'
} >text.jsonl
expect 0 params train text.json --out accepted
