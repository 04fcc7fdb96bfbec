#!/bin/sh
# Follows docs/guides/train-a-classifier.md, with a tiny model in a folder of the published model's name, and
# with a table of twelve labels in which a question's letters give its label away.
command -v python3 >/dev/null || exit 77
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
export GRADMILL_THREADS=1

PYTHONPATH=$sources/tests/cli python3 -B - <<'END' || fail "no model and table"
import csv
import tiny_chat as tiny

tiny.model("HuggingFaceTB/SmolLM2-135M-Instruct")
rows = [(f"{n}, {label * 40}", label.upper()) for label in "abcdefghijkl" for n in range(40)]
with open("banking77.csv", "w", newline="", encoding="utf-8") as file:
    csv.writer(file).writerows([("text", "category"), *rows])
END

# Random weights need more and larger steps than pretrained ones.
reader_follow train-a-classifier.md -e 's/lr=0.001/lr=0.01/' -e 's/epochs=1/epochs=2/'

[ "$(guide_commands "$page" | grep -c '^\(gradmill\|python3\) ')" -lt 10 ] || fail "the guide has ten commands"
[ "$(wc -l <train.csv)" -eq 301 ] || fail "the guide does not train on 300 rows"
[ "$(wc -l <answers.jsonl)" -eq 100 ] || fail "the guide does not evaluate 100 rows"
[ "$(sort train.csv test.csv | uniq -d | wc -l)" -eq 1 ] || fail "the files share more than their header"
[ "$(grep -c 'labels: A, B, C, D, E, F, G, H, I, J"' answers.jsonl)" -eq 100 ] || fail "the prompts lack the labels"
reader_saw '^exact_match .*% *+[0-9.]* % to +'
reader_saw '^The result is better than its base: its exact match rose'
