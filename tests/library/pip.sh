#!/bin/sh
# Installs Gradmill into a clean virtual environment, from the wheel or from the last commit, and runs
# pip_example.py outside the checkout, locally and through a broker. Both must give the command line's hash.
# If GM_PYTHON names an interpreter with PyTorch, the example also shares a process with that.
#
#   pip.sh PROGRAM wheel|git
[ "$2" != wheel ] || [ -x build-wheel-tools/bin/auditwheel ] || exit 77
[ "$2" != git ] || git rev-parse HEAD >/dev/null || exit 77
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
built=$gradmill
unset GRADMILL_LIBRARY PYTHONPATH LD_LIBRARY_PATH
unset CMAKE_ARGS
[ "$2" != wheel ] || export CMAKE_ARGS=-DGM_CUDA=OFF # a release has all architectures

python3 -m venv "$dir/venv" || fail "no virtual environment"
if [ "$2" = wheel ]; then
    "$sources/packaging/wheel" "$dir/dist" >"$dir/wheel.log" 2>&1 || fail "no wheel was built"
    package=$(ls "$dir"/dist/gradmill-*-py3-none-manylinux_2_28_*.whl) || fail "the wheel has another tag"
    "$dir/venv/bin/pip" install "${package}[server]" >"$dir/pip.log" 2>&1 || fail "pip did not install the wheel"
    installed=$(echo "$dir"/venv/lib/python*/site-packages)
    for library in sodium nng mbedtls hwloc sqlite3 jansson cbor md yaml; do
        ls "$installed"/gradmill-*/licenses/third-party/lib$library* >/dev/null || fail "no licence of $library"
    done
    if ldd "$dir/venv/bin/gradmill" "$installed/gradmill/libgradmill.so" | grep '=>' |
        grep -vE "lib(c|m|dl|pthread)\.so|=> $dir/venv/"; then
        fail "the wheel uses these libraries of the machine"
    fi
    "$dir/venv/bin/python" -c 'import gradmill.server._serve' || fail "the extra lacks something"
    "$dir/venv/bin/gradmill-server" --help >/dev/null || fail "gradmill-server does not start"
    "$dir/venv/bin/gradmill-solana" --help >/dev/null || fail "gradmill-solana does not start"
    "$dir/venv/bin/gradmill-convert" --help >/dev/null || fail "gradmill-convert does not start"
    "$dir/venv/bin/gradmill-gguf" --help >/dev/null || fail "gradmill-gguf does not start"
    [ -f "$dir/venv/share/bash-completion/completions/gradmill" ] || fail "the wheel has no completion"
else
    "$dir/venv/bin/pip" install -v "git+file://$sources" >"$dir/pip.log" 2>&1 || fail "pip did not build the commit"
    [ "$("$sources/scripts/cuda-here")" != -DGM_CUDA=OFF ] || ! grep 'the CUDA kernels' "$dir/pip.log" ||
        fail "pip compiled for GPUs that are not here"
fi
deadline_start # compiling can take longer than the whole story may
gradmill=$dir/venv/bin/gradmill
readelf -h "$gradmill" >/dev/null || fail "the program on the PATH is not the binary itself"
[ "$("$gradmill" --version)" = "$("$built" --version)" ] || fail "the installed program has another version"

# The fake Hub serves a tiny Llama under the published model's name.
base=$dir/hub/HuggingFaceTB/SmolLM2-135M-Instruct
mkdir -p "$base"
cp "$sources/tests/foundations/text/gpt2.json" "$base/tokenizer.json"
cat >"$base/tokenizer_config.json" <<'END'
{"eos_token": "<|im_end|>", "chat_template": "{% for m in messages %}{{ '<|im_start|>' + m['role'] + '\n' + m['content'] + '<|im_end|>\n' }}{% endfor %}{% if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"}
END
job_write first 1 1 0
cat >"$dir/config.json" <<'END'
{ "model_type": "llama", "vocab_size": 379, "max_position_embeddings": 512, "hidden_size": 32,
  "intermediate_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "initializer_range": 0.2 }
END
train_alone first
cp "$dir/alone-first/config.json" "$dir/alone-first/model.safetensors" "$base/"
python3 "$sources/tests/cli/hub_server.py" "$dir/hub" >"$dir/hub.txt" &
until_true test -s "$dir/hub.txt"
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_HUB_OFFLINE HF_TOKEN HF_TOKEN_PATH
HF_ENDPOINT=http://127.0.0.1:$(cat "$dir/hub.txt")
export HF_ENDPOINT HF_HOME="$dir/cache" no_proxy=127.0.0.1 GRADMILL_THREADS=1 GRADMILL_KEY="$dir/requester.key"

head -n 24 "$sources/examples/chat/chats.jsonl" >chats.jsonl
cat >job.json <<'END'
{"name": "bot", "model": {"base": "HuggingFaceTB/SmolLM2-135M-Instruct"}, "adapter": {"rank": 16},
 "data": {"kind": "text", "path": "chats.jsonl"}}
END
cp "$sources/tests/library/pip_example.py" .
broker_start --price 1
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "the buyer got no credits"
worker_start house
line="broker $(key_hex broker) at $address"

"$dir/venv/bin/python" pip_example.py "$line" plain >plain.txt || fail "the example failed"
if [ -n "${GM_PYTHON:-}" ]; then
    # Put only our package on the path, since the interpreter with PyTorch has its own tqdm.
    mkdir path
    ln -s "$dir"/venv/lib/python*/site-packages/gradmill path/
    for order in torch-before torch-after; do
        PYTHONPATH=path "$GM_PYTHON" pip_example.py "$line" $order >$order.txt || fail "the example failed with $order"
    done
else
    say "the example was not run with PyTorch: GM_PYTHON is not set"
fi

expected=$("$built" train job.json --out by-verb --json | text_field params)
for hashes in ./*.txt; do
    [ "$(cat "$hashes")" = "${expected:?} $expected" ] || fail "$hashes has $(cat "$hashes"), the command line $expected"
    say "ok: $hashes"
done
