#!/bin/sh
# Runs the cells of examples/gpu-report.ipynb on the fake CUDA driver, with a tiny model under the
# real one's name. To save time, the archive contains a prebuilt program, and the GPU report covers
# only one operation.
#
#   notebook.sh GRADMILL FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/hub_lib.sh
. tests/cli/hub_lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=75
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need
PYTHONPATH=$sources/tests/cli python3 -B -c 'import tiny_chat; tiny_chat.model("hub/HuggingFaceTB/SmolLM2-135M-Instruct")'

mkdir -p bin archive/build-gpu/src/cli
cp -R "$sources/scripts" "$sources/examples" archive/
echo '#!/bin/sh' | tee bin/cmake >archive/scripts/install-deps
cat >archive/build-gpu/src/cli/gradmill <<END
#!/bin/sh
[ "\$1" != selftest ] || set -- "\$@" --only relu
exec "$gradmill" "\$@"
END
chmod +x bin/cmake archive/build-gpu/src/cli/gradmill
tar -czf 'gradmill (1).tar.gz' -C archive .

cells_run() {
    PATH=$PWD/bin:$PATH python3 -B "$sources/tests/cli/notebook.py" "$sources/examples/gpu-report.ipynb" >said.txt 2>&1
}
said() { grep -q -e "$1" said.txt || { cat said.txt; fail "expected \"$1\""; }; }

cells_run || said 'no failure'
said 'downloaded a report that has passed: True'
said 'on cuda:0, '
said '^GPU: [0-9a-f]\{64\}$'
said 'The weights are the same'

# Corrupt a kernel that the start-up test does not run, so that the comparison of the weights must
# catch it.
! with GM_FAKE_CUDA_WRONG=gm_k_reciprocal_count cells_run || said 'a failure'
said 'AssertionError: The weights differ'
! with GM_FAKE_CUDA_DEVICES=0 cells_run || fail "the CPU was compared with itself"
said 'downloaded a report that has passed: False'
