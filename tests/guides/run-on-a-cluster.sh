#!/bin/sh
# Follows the Slurm part of docs/guides/run-on-a-cluster.md on a real Slurm with a fake GPU. The
# base model is pulled into an empty cache, and the Hub is shut down. The batch job must then give
# the same weights as training on the CPU.
#
#   run-on-a-cluster.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/template.sh
. tests/e2e/template.sh
# shellcheck source=tests/guides/lib.sh
. tests/guides/lib.sh
# shellcheck source=tests/e2e/slurm.sh
. tests/e2e/slurm.sh
slurm_require
template_open "$@"
export PATH="$dir/bin:$PATH" HF_HOME="$dir/huggingface"
lora_prepare "$dir/reader" 10
rm -r "$HF_HOME"
hub_open
trap 'slurm_stop; market_close' EXIT
slurm_start
cd "$dir/reader" || exit 1
cp "$sources/examples/batch/train.sh" .

guide_commands "$sources/docs/guides/run-on-a-cluster.md" |
    sed -e s,ORG/NAME,good/tiny, -e '/^sbatch/i finish KILL hub' -e '/^gradmill verify/i until_true gone' >"$dir/guide.sh"
set -e
# shellcheck source=/dev/null
. "$dir/guide.sh" >"$dir/reader.log" </dev/null
set +e
grep -q 'on cuda:0' slurm-*.out || fail "the job did not train on its GPU"
same_adapter model
