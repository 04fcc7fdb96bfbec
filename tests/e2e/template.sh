# shellcheck shell=sh disable=SC2034
# Helpers for the tests of the deployment templates. These tests take the arguments GRADMILL and
# FAKE-DRIVER, the fake CUDA driver.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
sources=$PWD

# Sets $python to an interpreter that has PyYAML, or skips the test.
yaml_require() {
    python=$sources/build-hub/bin/python
    "$python" -c 'import yaml' 2>/dev/null || { say "PyYAML is not here: scripts/install-deps --lint"; exit 77; }
}

# template_open GRADMILL FAKE-DRIVER: calls market_open, and puts gradmill in $dir/bin. A process
# sees a GPU only if its LD_LIBRARY_PATH is $driver.
template_open() {
    market_open "$(realpath "$1")"
    driver=$(realpath "${2%/*}")
    export OCL_ICD_VENDORS=/dev/null
    unset CUDA_VISIBLE_DEVICES
    if LD_LIBRARY_PATH=$driver "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
        say "skipped: gradmill was built without CUDA kernels"
        exit 77
    fi
    mkdir "$dir/bin"
    ln -s "$gradmill" "$dir/bin/gradmill"
}

launch() { # NAME COMMAND...
    name=$1
    shift
    : >"$dir/$name.log"
    "$@" >>"$dir/$name.log" 2>&1 &
    echo $! >"$dir/$name.pid"
}

# has_slots FOLDER SLOT=BACKEND...: succeeds if the worker in FOLDER has exactly these devices, as
# in "2=cuda 3=cuda".
has_slots() {
    folder=$1
    shift
    [ "$("$gradmill" status --worker --dir "$folder" --json 2>/dev/null |
        grep -o '"slot":[0-9]*,"device":"[a-z]*' | sed 's/"slot"://; s/,"device":"/=/' | xargs)" = "$*" ]
}

template_ran() { printf '%s\n' "$@" >>"$dir/ran.txt"; } # PATH...

# templates_all_ran TEST: fails unless TEST has run every template that templates.txt lists for it.
templates_all_ran() {
    while read -r template story; do
        [ "$story" != "$1" ] || grep -qxF "$template" "$dir/ran.txt" || fail "$template has not run"
    done <"$sources/tests/e2e/templates.txt"
}

# Starts a fake Hugging Face Hub that serves the models in $dir/hub.
hub_open() {
    launch hub python3 "$sources/tests/cli/hub_server.py" "$dir/hub"
    until_true test -s "$dir/hub.log"
    unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy HF_HUB_CACHE
    HF_ENDPOINT=http://127.0.0.1:$(head -n 1 "$dir/hub.log")
    export HF_ENDPOINT HF_TOKEN=secret
}

# lora_prepare FOLDER STEPS: writes FOLDER/job.json, which fine-tunes a published base model, and
# pulls that model into $HF_HOME as a login node would. The Hub is stopped afterwards. Sets $alone
# to the hash of the weights of an uninterrupted run on the CPU.
lora_prepare() {
    mkdir -p "$1" "$dir/hub/good/tiny"
    job_write first 1 1 0
    train_alone first
    cp "$dir/alone-first/config.json" "$dir/alone-first/model.safetensors" "$dir/hub/good/tiny"
    hub_open
    "$gradmill" pull good/tiny >"$dir/pull.log" 2>&1 || fail "the base cannot be pulled"
    finish KILL hub
    cat >"$dir/lora.json" <<END
{ "version": 1, "name": "lora", "model": { "base": "good/tiny" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": $2, "batch": 8, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
    train_alone lora
    cp "$dir/lora.json" "$1/job.json"
    cp "$dir/text.txt" "$1"
}

# has_steps FOLDER COUNT: succeeds if the run in FOLDER has logged more than COUNT steps.
has_steps() { [ "$(steps_of "$1")" -gt "$2" ]; }
steps_of() { wc -l 2>/dev/null <"$1/log.jsonl" || echo 0; }

same_adapter() { # FOLDER
    cmp "$dir/alone-lora/adapter_model.safetensors" "$1/adapter_model.safetensors" || fail "$1 has other weights"
    grep -q "$alone" "$1"/provenance* || fail "$1 does not have the hash of an unbroken run"
    say "ok: the weights of an unbroken run"
}
