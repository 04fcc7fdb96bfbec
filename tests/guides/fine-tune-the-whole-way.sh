#!/bin/sh
# Follows docs/guides/fine-tune-a-model.md with the published model, but in fewer steps: QLoRA, DPO,
# merging and GGUF. The merged model must keep its learned preferences in transformers. With the
# commands of run-a-result-elsewhere.md, llama.cpp must answer as Gradmill does.
if [ -z "${GM_PYTHON:-}" ] || [ ! -x build-llama/bin/llama-completion ] || [ ! -d build-llama-source ]; then
    echo "SKIPPED: this needs GM_PYTHON and llama.cpp (scripts/install-deps --all-tests)"
    exit 77
fi
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
ln -s "$sources/examples" examples
reader_follow fine-tune-a-model.md -e 's/^gradmill init Hugging.*/& --set train.steps=6 --set train.eval_every=6/' \
    -e '/^gradmill merge/q'
! grep -q warning "$dir/reader.log" || fail "the guide's commands were warned: $(grep warning "$dir/reader.log")"

"$GM_PYTHON" "$sources/tests/guides/reward_margin.py" keeper-nf4 keeper-dpo merged pairs.jsonl ||
    fail "the merged model has lost the preferences"

page=$sources/docs/guides/run-a-result-elsewhere.md
mv merged keeper-merged
ln -s "$sources/build-llama-source" llama.cpp
ln -s "$(gradmill pull HuggingFaceTB/SmolLM2-135M-Instruct --json | text_field folder)" BASE
ln -s "$sources/build-llama/bin/llama-completion" "$dir/bin/"
sed -n "s,^python llama.cpp,'$GM_PYTHON' llama.cpp,p" "$page" >convert.sh
sh -e convert.sh >convert.log 2>&1 || fail "a conversion failed: $(tail -n 20 convert.log)"

# answers_as FOLDER PATTERN: the guide's llama.cpp command that matches PATTERN must give the same
# greedy answer as the model in FOLDER.
answers_as() {
    expected=$(gradmill generate "$1" --chat --prompt "What colour is the sea?" --temperature 0 --tokens 24)
    sh -c "$(grep "^llama-completion .*$2" "$page") -n 24 -t 1 --no-display-prompt" >answer.txt 2>llama.log </dev/null ||
        fail "llama.cpp failed: $(tail -n 20 llama.log)"
    answer=$(sed 's/ *\[end of text\]//' answer.txt)
    [ -n "$answer" ] || fail "llama.cpp gave no answer"
    [ "$answer" = "$expected" ] || fail "llama.cpp answers \"$answer\", and $1 \"$expected\""
    say "ok: $1 in llama.cpp: $answer"
}
answers_as keeper-dpo keeper.gguf
answers_as keeper keeper-lora.gguf
