#!/bin/sh
# Follows docs/guides/from-a-table-to-ollama.md unchanged, with the published SmolLM2 and the real Ollama. The table
# is laid out as BoolQ is, with few and short rows.
# shellcheck source=tests/guides/ollama.sh
. tests/guides/ollama.sh
ollama_open "$1" "$2"

"$sources/build-python/bin/python" - <<'END' || fail "no table, or PyTorch is installed"
import importlib.util
import itertools
import os
import random

import pyarrow.parquet

assert importlib.util.find_spec("torch") is None
things = ["boat", "door", "flag", "tower", "rope", "roof", "bell", "gate", "sail", "wall"]
colours = ["red", "blue", "green", "white"]
rows = [
    {"question": f"is the {thing} {asked}", "answer": asked == real, "passage": f"The {thing} is {real}."}
    for thing, real, shift in itertools.product(things, colours, (0, 1))
    for asked in [colours[colours.index(real) - shift]]
]
random.Random(0).shuffle(rows)
os.makedirs("boolq/data")
for split, part in ("train", rows[:32]), ("validation", rows[32:48]):
    pyarrow.parquet.write_table(pyarrow.Table.from_pylist(part), f"boolq/data/{split}-00000-of-00001.parquet")
END

reader_follow from-a-table-to-ollama.md -e ''
reader_saw '^exact_match '
reader_saw '^The result is better than its base'
reader_saw '^base  *sft, the adapter that the job continued'
reader_saw '^gguf  *boolq-model/model.gguf$'

# The guide's last command samples its answer, so the greedy one is asked for here.
prompt='The mast is red.\n\nis the mast red?'
ours=$(gradmill generate dpo --chat --temperature 0 --prompt "$(printf '%b' "$prompt")")
theirs=$(curl -sS "http://$OLLAMA_HOST/api/generate" \
    -d "{\"model\": \"boolq\", \"prompt\": \"$prompt\", \"stream\": false, \"options\": {\"temperature\": 0}}" |
    text_field response)
case $ours in True | False) ;; *) fail "the result answers \"$ours\"" ;; esac
[ "$theirs" = "$ours" ] || fail "Ollama answers \"$theirs\", and Gradmill \"$ours\""
sed '1,/^gguf /d' "$dir/reader.log" | grep -q '[[:alpha:]]' || fail "\`ollama run\` gave no answer"
say "ok: both answer $ours"
