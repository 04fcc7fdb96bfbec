#!/bin/sh
# scripts/gpu-check and bench/gpu/run on a make-believe machine with a GPU: they install, build what they
# run for that GPU alone, and bench/gpu/run's page begins with the ratios that its parts give.
set -eu
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir -p "$tree/bin" "$tree/scripts" "$tree/bench/gpu" "$tree/bench/results"
cp scripts/gpu-check scripts/cuda-here "$tree/scripts/"
sed 's,/usr/local/cuda,/none,; s,/opt/cuda,/none,; s,/usr/lib/wsl,/none,' scripts/nvcc.sh >"$tree/scripts/nvcc.sh"
cp bench/gpu/run bench/gpu/ratios.awk "$tree/bench/gpu/"

# program_new PATH BODY
program_new() {
    mkdir -p "$(dirname "$tree/$1")"
    printf '#!/bin/sh\n%s\n' "$2" >"$tree/$1"
    chmod +x "$tree/$1"
}
fail() {
    echo "$1"
    cat "$tree/said" "$tree/calls" 2>/dev/null || true
    exit 1
}
# run_expect CODE TEXT SCRIPT
run_expect() {
    result=0
    PATH=$tree/bin:/usr/bin:/bin sh "$tree/$3" >"$tree/said" 2>&1 || result=$?
    [ "$result" -eq "$1" ] || fail "$3 ended with $result, expected $1"
    grep -q -- "$2" "$tree/said" || fail "$3 did not say: $2"
}
called() { grep -q -- "$1" "$tree/calls" || fail "not called: $1"; }

program_new bin/cmake "echo cmake \"\$@\" >>$tree/calls"
program_new bin/git 'echo 1234567'
program_new scripts/install-deps "echo install-deps \"\$@\" >>$tree/calls"
program_new bin/nvidia-smi 'exit 9'
run_expect 77 'no NVIDIA GPU' bench/gpu/run
[ ! -e "$tree/calls" ] || fail "something was done without a GPU"

program_new bin/nvidia-smi 'case $1 in *compute_cap*) printf "9.0\n9.0\n" ;; *=driver*) echo 580.1 ;; *) echo "NVIDIA H200, 580.1, 1980 MHz, 700 W" ;; esac'
program_new bin/nvcc 'case $1 in --version) echo "release 13.0" ;; *) printf "sm_100\nsm_75\n" ;; esac'
program_new build-gpu/src/cli/gradmill 'case "$*" in
devices) echo "cuda:0: NVIDIA H200 MIG 1g.18gb (sm_90), 16.0 GiB, 16 units"; exit ;;
*--bench*) ;;
*) exit 0 ;;
esac
cat <<TEXT
  exact-f32/1 stream add                               3600.0 GB/s (3500.0 to 3700.0), 0.90 of copy
  exact-f32/1 stream adamw                             3000.0 GB/s (3000.0 to 3000.0), 0.75 of copy
  exact-f32/1 training step gpt2 124M, 16 x 1024      30000.0 tokens/s (29000.0 to 31000.0)
  fast/1 training step gpt2 124M, 64 x 1024          400000.0 tokens/s (1.0 to 2.0)
  tensor25/2 training step gpt2 124M, 32 x 1024      260000.0 tokens/s (1.0 to 2.0)
TEXT'
program_new build-gpu/bench/beside/bench_beside "echo beside \"\$@\" >>$tree/calls
case \$2 in cublas) echo 'geometric mean of the ratios: 0.912 over 17 products' ;; esac
case \$2 in cuda) echo 'geometric mean of the ratios: 0.734 over 17 products' ;; esac
echo 'products of one GPT-2 124M step of 16384 tokens, first: 409.6 ms alone, 40000 tokens/s'"
program_new build-gpu/bench/audit/bench_trace 'echo "gpt2 124M, 2 x 1024       15.4      15.9   1.0325 (1.0 to 1.1)  2810   8.5"'
program_new build-gpu/bench/tune/bench_tune "echo tune \"\$@\" >>$tree/calls"
program_new bin/python3 "echo python3 \"\$@\" >>$tree/calls
case \"\$*\" in
*qlora*--gradmill*) echo 'tensor25/2 QLoRA step a/b, 2 x 2048 2654.3 tokens/s (1.0 to 2.0)'; exit ;;
*qlora*) echo 'PEFT QLoRA step a/b, 2 x 2048 2000.0 tokens/s (1.0 to 2.0)'; exit ;;
esac
echo '{\"name\": \"PyTorch 2.9, gpt2 124M step\", \"unit\": \"tokens/s\", \"median\": 500000.0}'"
run_expect 0 'of the speed that its products alone have | at least 0.70 | 0.750 |' bench/gpu/run
called 'install-deps'
called 'cmake -S . -B build-gpu .*-DGM_TESTS=OFF .*-DGM_CUDA=ON -DGM_CUDA_ARCHITECTURES=90$'
called 'tune cuda --write src/backends/cuda/tuning.def'
called 'beside cuda --tokens 16384 ' # the step's
called 'beside cuda cuda --profile tensor25/2 --beside-profile fast/1 '
called 'gpt2_torch.py --batch 64 --length 1024'
called 'qlora.py --model .* --gradmill build-gpu/src/cli/gradmill --profile tensor25/2$'
page=$(ls "$tree"/bench/results/gpu-*-NVIDIA-H200.md) || fail "no page was written"
for line in 'PEDANTIC_MATH | at least 0.90 | 0.912 |' 'PyTorch.* | at least 1.00 | 0.800, \*\*missed\*\* |' \
    'of cuBLASLt | at least 0.70 | 0.734 |' 'on tensor cores, of .* | at least 0.60 | 0.650 |' \
    '`add`, .* | at least 0.80 | 0.900 |' '`adamw`, .* | 0.750, \*\*missed' \
    'of PEFT.s speed | at least 1.00 | 1.327 |' '2 x 1024 .* | at most 1.05 | 1.032 |' '1 x 256 .* | not measured |'; do
    head -n 20 "$page" | grep -q -- "$line" || { cat "$page"; fail "the page does not begin with: $line"; }
done
! grep -q torchtune "$page" || fail "an H200 is held to the figure of an RTX 4090"
awk -v card=NVIDIA-GeForce-RTX-4090 -f bench/gpu/ratios.awk "$page" | grep -q 'torchtune.* | 1.100 |' ||
    fail "an RTX 4090 is not held to torchtune's figure"

# gpu-check builds the program, and ends as its report does.
rm "$tree/calls"
program_new build-gpu/src/cli/gradmill "echo gradmill \"\$@\" >>$tree/calls; echo '1 check has failed'; exit 5"
run_expect 5 '1 check has failed' scripts/gpu-check
called 'install-deps --gpu'
called 'cmake -S . -B build-gpu .*-DGM_TESTS=OFF .*-DGM_CUDA=ON -DGM_CUDA_ARCHITECTURES=90$'
called "^gradmill selftest --report $PWD/gpu-report.json$"
# Another vendor's GPU.
rm "$tree/calls"
program_new bin/nvidia-smi 'exit 9'
program_new build-gpu/src/cli/gradmill 'echo all kernels have passed'
run_expect 0 'tried through OpenCL' scripts/gpu-check
called 'cmake -S . -B build-gpu .*-DGM_CUDA=OFF$'

# nvcc 13 no longer compiles for Volta, which OpenCL still serves.
program_new bin/nvidia-smi 'case $1 in *compute_cap*) echo 7.0 ;; *) echo 580.1 ;; esac'
program_new bin/uname 'echo 6.8.0-45-generic'
program_new build-gpu/src/cli/gradmill ''
rm -f "$tree/calls"
run_expect 0 'tried through OpenCL' scripts/gpu-check
called 'cmake -S . -B build-gpu .*-DGM_CUDA=OFF$'
# Under WSL2 it does not, so nothing is built.
program_new bin/uname 'echo 5.15.167.4-microsoft-standard-WSL2'
rm "$tree/calls"
run_expect 5 'WSL2 has no OpenCL' scripts/gpu-check
program_new bin/nvidia-smi 'echo Driver/library version mismatch; exit 18'
run_expect 5 'version mismatch' scripts/gpu-check
! grep -q cmake "$tree/calls" || fail "the user waits for a build that cannot use the GPU"
echo "both: as described"
