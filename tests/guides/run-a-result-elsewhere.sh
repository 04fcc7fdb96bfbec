#!/bin/sh
# Follows docs/guides/run-a-result-elsewhere.md with the published SmolLM2 and the real Ollama, and then compares
# the prompts and the answers of Ollama, llama.cpp and transformers with ours (elsewhere.py).
if [ -z "${GM_PYTHON:-}" ] || [ ! -x build-llama/bin/llama-server ]; then
    echo "SKIPPED: this needs GM_PYTHON and llama.cpp (scripts/install-deps --all-tests)"
    exit 77
fi
# shellcheck source=tests/guides/ollama.sh
. tests/guides/ollama.sh
ollama_open "$1" "$2"
ln -s "$sources/build-llama/bin/llama-server" "$dir/bin/"
base=HuggingFaceTB/SmolLM2-135M-Instruct
gradmill pull $base >/dev/null || fail "no base model"
cat >job.json <<END
{"version": 3, "name": "keeper", "model": {"base": "$base"}, "adapter": {},
 "data": {"path": "$sources/examples/chat/chats.jsonl", "validation": 0, "system": "You keep a lighthouse."},
 "train": {"steps": 4, "batch": 4}}
END
gradmill train job.json --out keeper >/dev/null || fail "no result"

reader_follow run-a-result-elsewhere.md -e 's/^ollama.*/& 2>>spinners.txt/'
PYTHONPATH=$sources/tests/cli "$GM_PYTHON" -B "$sources/tests/guides/elsewhere.py" $((port + 1)) ||
    fail "other programs prompt the result differently, or answer otherwise"
