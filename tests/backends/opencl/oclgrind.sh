#!/bin/sh
# Oclgrind interprets the GPU kernels, and checks them for races, divergent barriers, accesses out of bounds and misuse of
# the API. It runs the start-up test and one step of a tiny Llama, which must end with the CPU's weights.
#
#   oclgrind.sh GRADMILL
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
driver=/usr/lib/oclgrind/liboclgrind-rt-icd.so
[ -e $driver ] || { echo "SKIPPED: Oclgrind is missing: scripts/install-deps --slow-tests" && exit 77; }
# shellcheck disable=SC2046 # two libraries
c++ -shared -fPIC -Wall -Wextra -o layer.so "$sources/tests/backends/opencl/oclgrind_layer.cpp" \
    $(ldd $driver | awk '/libLLVM|liboclgrind/ { print $3 }')
# An empty library hides CLBlast, whose kernels are not ours, and would take most of the time.
mkdir vendors lib
cc -shared -x c /dev/null -o lib/libclblast.so.1
export LD_LIBRARY_PATH="$PWD/lib"
echo $driver >vendors/oclgrind.icd
export OCL_ICD_VENDORS="$PWD/vendors" OPENCL_LAYERS="$PWD/layer.so" XDG_CACHE_HOME="$PWD/cache"
export OCLGRIND_MAX_WGSIZE=256 OCLGRIND_LOCAL_MEM_SIZE=32768 OCLGRIND_CHECK_API=1 OCLGRIND_DATA_RACES=1
# Oclgrind's compiler advertises Arm's dot product extension, which it cannot run. Undefine it, so
# that the kernels use their fallback.
export OCLGRIND_BUILD_OPTIONS=-Ucl_arm_integer_dot_product_accumulate_int8

# First check that Oclgrind, with these settings, finds a deliberate data race.
echo 'kernel void race(global int *y) { local int x; x = get_local_id(0); y[get_local_id(0)] = *(volatile local int *)&x; }' >race.cl
printf 'race.cl\nrace\n2 1 1\n2 1 1\n<size=8 int fill=0>\n' >race.sim
oclgrind-kernel race.sim 2>found.txt
grep -q 'data race' found.txt || fail "Oclgrind has missed a planted race"

cat >config.json <<'END'
{"model_type": "llama", "num_hidden_layers": 1, "num_attention_heads": 2, "num_key_value_heads": 1, "hidden_size": 32,
 "intermediate_size": 48, "max_position_embeddings": 32, "vocab_size": 256}
END
job_write job 1
set -- --set train.batch=1 --set train.shards=1 --set data.validation=0
expected=$(params job.json cpu --device cpu "$@")

# Oclgrind reports faults on standard error, and names every kernel that it runs on standard output.
OCLGRIND_INST_COUNTS=1 "$gradmill" train job.json --json --out gpu --device opencl "$@" >trained.txt 2>found.txt ||
    fail "$(tail -n 40 found.txt)"
! grep -vx 'gradmill train: on opencl:0, Oclgrind Simulator' found.txt || fail "Oclgrind or the start-up test has found a fault"
if [ -z "$expected" ] || [ "$(json params trained.txt)" != "$expected" ]; then
    fail "the weights differ from the CPU's"
fi
for kernel in matmul_128_nn matmul_64_nt matmul_32_tn int8_matmul_dots attention_tile_grad_kv_128 adamw_fours; do
    grep -q "kernel 'gm_k_$kernel'" trained.txt || fail "$kernel has not run, so the device was not used as a GPU"
done
echo "Oclgrind has run $(sed -n "s/.*kernel '\(gm_k_[^']*\)'.*/\1/p" trained.txt | sort -u | wc -l) kernels"
