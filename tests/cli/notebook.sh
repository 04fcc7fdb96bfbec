#!/bin/sh
# Runs the cell of examples/gpu-report.ipynb on the fake CUDA driver, with a release on the
# loopback and with uploaded sources, whose build is a stand-in.
#
#   notebook.sh GRADMILL FAKE-FOLDER
set -eu
# shellcheck source=tests/cli/gpu_proof_lib.sh
. tests/cli/gpu_proof_lib.sh
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=75
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

cell_run() { python3 -B "$sources/tests/cli/notebook.py" "$sources/examples/gpu-report.ipynb" "$@" >said.txt 2>&1; }

mkdir -p site release/gradmill-0/share/doc package/bin
printf '#!/bin/sh\necho fetched a compiler\n' >package/bin/micromamba
chmod +x package/bin/micromamba
tar -cjf site/micromamba.tar.bz2 -C package bin/micromamba
cp -R tree release/gradmill-0/share/doc/gradmill
mv release/gradmill-0/share/doc/gradmill/bin release/gradmill-0/
tar -czf site/release.tar.gz -C release gradmill-0
(cd site && sha256sum release.tar.gz >release.tar.gz.sha256)
cell_run release.tar.gz || said 'no failure'
said '^zip: No stage has failed'

echo >>site/release.tar.gz
! cell_run release.tar.gz || fail "a damaged release is run"
said 'The download is damaged'
said '^downloaded'

printf '#!/bin/sh\nexit 1\n' >tree/run
chmod +x tree/run
tar -czf 'gradmill (1).tar.gz' -C tree .
! cell_run || fail "the cell goes on after a failed build"
said 'The build has failed'

# shellcheck disable=SC2016 # The stand-in expands it.
printf '#!/bin/sh\n"$MAMBA_EXE" && cd "${0%%/*}" && mkdir -p build/src && mv bin build/src/cli && echo built\n' >tree/run
tar -czf 'gradmill (1).tar.gz' -C tree .
GM_FAKE_CUDA_DEVICES=0 cell_run || said 'no failure'
said '^fetched a compiler'
said '^built'
said '^zip: Failed: kernels, hashes, decoding, market'
said '^kernels  *FAILED  *no GPU was found'
