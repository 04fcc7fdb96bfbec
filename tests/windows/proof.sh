#!/bin/sh
# A double click on gpu-report.cmd runs the proof's first three stages on the fake NVIDIA driver,
# against pins that Linux has computed for a tiny model, and scripts/gpu-proof reads its folder.
#
#   proof.sh ZIP LINUX-PROGRAM FOLDER-OF-THE-FAKE-DRIVER
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
export GM_FAKE_CUDA_CAPABILITY=89
unset CUDA_VISIBLE_DEVICES HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_TOKEN
cuda_kernels_need
cp "$3"/*.dll "$unpacked/"

PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("hub/HuggingFaceTB/SmolLM2-135M-Instruct")'
python3 "$sources/tests/cli/hub_server.py" hub >port.txt 2>hub.log &
server=$!
trap 'kill $server 2>/dev/null || true; rm -rf "$folder"' EXIT
first_line_wait $server port.txt
HF_ENDPOINT=http://127.0.0.1:$(cat port.txt)
export HF_ENDPOINT
job=$unpacked/examples/proof
sed -i "s/@[0-9a-f]*/@$(printf '5ee1%.0s' 1 2 3 4 5 6 7 8 9 10)/" "$job/job.json"
sed -i 's/"base": "proof"/"base": "tiny"/' "$job/seeded.json"
sed -i '11,$d' "$unpacked/examples/chat/chats.jsonl"
HF_HOME=$PWD/linux "$sources/scripts/gpu-proof" --pin --job "$job" "$linux" pinned
cp pinned/pins.txt "$job/"

click() { # CACHE FAILED-LINES
    (cd / && HF_HOME=$(windows_path "$folder/$1") "$wine" cmd /c "$(windows_path "$unpacked/gpu-report.cmd")" --only relu) \
        </dev/null 2>&1 | tr -d '\r' | tee said.txt
    [ "$(sed -n 's/^FAILED: //p' said.txt | paste -sd '|' -)" = "$2" ] || fail "expected these failures: $2"
}

click home ''
[ "$(grep -c '^passed: ' said.txt)" -eq 7 ] || fail "not all stages have run"
mkdir -p tree/scripts tree/examples
cp "$sources/scripts/gpu-proof" tree/scripts/
cp -R "$job" tree/examples/
! tree/scripts/gpu-proof --table "$unpacked/gpu-proof-1" 2>said.txt || fail "the stand-in is in the table"
grep -q 'stand-in driver' said.txt || fail "$(cat said.txt)"
sed -i 's/Fake 0/Card/; s/[.]fake//' "$unpacked/gpu-proof-1/devices.log"
tree/scripts/gpu-proof --table "$unpacked/gpu-proof-1" | tee said.txt
grep -q 'only relu | published | passed, 5 of 5 | exact-f32/1, int8/1, int8/2, tensor24/2 | passed | not run | not run |' said.txt || fail "another row"

sed -i '/^train int8 /s/ [0-9a-f]*$/ 0123456789/; /^answer /s/$/1/' "$job/pins.txt"
click home 'the hash of int8/1|decoding'
[ -s "$unpacked/gpu-proof-2/gradients-int8.safetensors" ] || fail "no gradients were kept"

kill $server
click empty 'hashes and decoding, as the model could not be downloaded'
