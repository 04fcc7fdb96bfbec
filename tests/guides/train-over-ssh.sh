#!/bin/sh
# Follows docs/guides/train-over-ssh.md against a real sshd, with a tiny model in a folder of the published model's name.
command -v python3 >/dev/null || exit 77
sources=$PWD
# shellcheck source=tests/ssh/hosts.sh
. tests/ssh/hosts.sh
# shellcheck source=tests/guides/lib.sh
. tests/guides/lib.sh
hosts_open "$@"
portable_make
host_make box
host_boot box

PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("Qwen/Qwen3-8B")' || fail "no model"
head -n 40 "$sources/examples/chat/chats.jsonl" >train.jsonl
tail -n 20 "$sources/examples/chat/chats.jsonl" >test.jsonl

guide_commands "$sources/docs/guides/train-over-ssh.md" | sed 's/root@gpu.example.org/box/' >guide.sh
PATH=$dir/bin:$PATH $inside sh -e guide.sh >last.log 2>&1 </dev/null || fail "a command of the guide ended with $?"
says '^The result is better than its base'
says '^Reproduced'
is_clean box || fail "the host has kept the job"

"$gradmill" train job.json --out alone >alone.log 2>&1 || fail "training alone failed"
cmp alone/adapter_model.safetensors model/adapter_model.safetensors || fail "the host gave other weights"
