#!/bin/sh
# The pins of examples/proof are what the CPU computes with the published model: gpu_proof_pins.sh GRADMILL
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
base=$(sed -n 's/^base //p' "$sources/examples/proof/pins.txt")
"$gradmill" pull "$base" || { echo "SKIPPED: $base cannot be downloaded" && exit 77; }
"$sources/scripts/gpu-proof" --pin --limit 800 "$gradmill" pinned
diff "$sources/examples/proof/pins.txt" pinned/pins.txt
