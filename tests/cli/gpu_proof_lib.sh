# The tests of scripts/gpu-proof source this file. It makes the shipped proof small: a tree with a
# tiny model under the real one's name, a tiny seeded base and their pins, and a program whose report covers
# one operation, since all would take an emulator over ten minutes.
# shellcheck shell=sh
# shellcheck source=tests/cli/hub_lib.sh
. tests/cli/hub_lib.sh
PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("hub/HuggingFaceTB/SmolLM2-135M-Instruct")'
mkdir -p tree/bin tree/examples/chat
(cd "$sources" && cp -R --parents scripts/gpu-proof scripts/seeded_model.py bench/gpu examples/proof "$folder/tree")
head -n 10 "$sources/examples/chat/chats.jsonl" >tree/examples/chat/chats.jsonl
sed -i "s/@[0-9a-f]*/@$revision/" tree/examples/proof/job.json
sed -i 's/"base": "proof"/"base": "tiny"/' tree/examples/proof/seeded.json
# The file "fault" holds a verb and a command that runs in its place.
cat >tree/bin/gradmill <<END
#!/bin/sh
! { read -r verb command <"$folder/fault"; } 2>/dev/null || [ "\$1" != "\$verb" ] || eval "\$command"
[ "\$1" != selftest ] || set -- "\$@" --only relu
exec "$gradmill" "\$@"
END
chmod +x tree/bin/gradmill
tree/scripts/gpu-proof --pin tree/bin/gradmill pinned || fail "no pins"
cp pinned/pins.txt tree/examples/proof/

said() { grep -q -e "$1" said.txt || { cat said.txt; fail "expected \"$1\""; }; }
