#!/bin/sh
# Follows docs/guides/run-a-result-elsewhere.md with the published SmolLM2 and the real Ollama, and then compares
# the prompts that Ollama, llama.cpp and transformers write with ours (elsewhere.py).
if [ -z "${GM_PYTHON:-}" ] || [ ! -x build-ollama/bin/ollama ] || [ ! -x build-llama/bin/llama-server ]; then
    echo "SKIPPED: this needs GM_PYTHON, Ollama and llama.cpp (scripts/install-deps --all-tests)"
    exit 77
fi
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
ln -s "$sources/build-ollama/bin/ollama" "$sources/build-llama/bin/llama-server" "$dir/bin/"
base=HuggingFaceTB/SmolLM2-135M-Instruct
gradmill pull $base >/dev/null || fail "no base model"
cat >job.json <<END
{"version": 3, "name": "keeper", "model": {"base": "$base"}, "adapter": {},
 "data": {"path": "$sources/examples/chat/chats.jsonl", "validation": 0, "system": "You keep a lighthouse."},
 "train": {"steps": 4, "batch": 4}}
END
gradmill train job.json --out keeper >/dev/null || fail "no result"

export OLLAMA_HOST="127.0.0.1:$port" OLLAMA_MODELS="$dir/models" OLLAMA_NO_CLOUD=1 no_proxy=127.0.0.1
HOME=$dir ollama serve >"$dir/ollama.log" 2>&1 &
ollama=$!
ollama_answers() { ollama list >/dev/null 2>&1; }
until_true ollama_answers
reader_follow run-a-result-elsewhere.md \
    -e '/^gradmill merge/a printf "PARAMETER %s\\n" "num_predict 24" "num_thread 1" "num_ctx 2048" >>keeper-merged/Modelfile' \
    -e 's/^ollama.*/& 2>>spinners.txt/'
status=0
PYTHONPATH=$sources/tests/cli "$GM_PYTHON" -B "$sources/tests/guides/elsewhere.py" $((port + 1)) || status=$?
kill $ollama # it ends its runners
wait $ollama
[ $status = 0 ] || fail "other programs prompt the result differently"
