#!/bin/sh
# scripts/gpu-check on a make-believe machine with a GPU: it installs, and builds for that GPU alone.
set -eu
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir -p "$tree/bin" "$tree/scripts"
cp scripts/gpu-check scripts/cuda-here "$tree/scripts/"
sed 's,/usr/local/cuda,/none,; s,/opt/cuda,/none,; s,/usr/lib/wsl,/none,; s,/proc/driver,/none,' scripts/nvcc.sh >"$tree/scripts/nvcc.sh"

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
program_new scripts/install-deps "echo install-deps \"\$@\" >>$tree/calls"
program_new bin/nvidia-smi 'case $1 in *compute_cap*) printf "9.0\n9.0\n" ;; *=driver*) echo 580.1 ;; *) echo "NVIDIA H200, 580.1, 1980 MHz, 700 W" ;; esac'
program_new bin/nvcc 'case $1 in --version) echo "release 13.0" ;; *) printf "sm_100\nsm_75\n" ;; esac'

# gpu-check builds the program, and ends as its report does.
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
