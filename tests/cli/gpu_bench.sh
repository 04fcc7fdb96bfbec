#!/bin/sh
# bench/gpu/run fills its table in tiny sizes, and a measurement that hangs or fails stops no other.
#
#   gpu_bench.sh GRADMILL FAKE-FOLDER | peers
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
rate='[0-9][0-9,.]* [a-z]*/s'
row() { grep -q -e "^| $1" out/results.md || fail "no row \"$1\" in $(cat out/results.md out/*.log)"; }

if [ "$2" = peers ]; then
    "${GM_PYTHON:-python3}" -c 'import bitsandbytes, peft, timm' || exit 77
    "${GM_PYTHON:-python3}" "$sources/bench/gpu/run" "$gradmill" out qlora bf16 whole exported --device cpu --small
    for name in '8B QLoRA.* PEFT in NF4' '8B LoRA.*2,048 .* compiled PyTorch' 'all .* Llama.* compiled PyTorch' 'ResNet.* in bf16'; do
        row "$name | $rate | [0-9.]* |"
    done
    exit 0
fi

export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=89
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need
"$sources/bench/gpu/run" "$gradmill" out qlora epoch worker --small || fail "$(cat out/*.log)"
row "8B QLoRA, 2 x 2,048 tokens | $rate | Unsloth in NF4 | "
row "an epoch .* | $rate | Unsloth"
row "8B QLoRA in a worker.* | $rate | .train. | $rate | [0-9.]* | 0.9 |"
row "8B LoRA in bf16.* | not run |"
grep -q '^# Fake 0.* tensor24/2, ' out/results.md || fail "the page does not name the card"
grep -q '^ *[0-9.]* *[0-9.]* *[0-9.]*  gm_k_tensor_attention$' out/results.md || fail "the kernels are not listed"

# The first step of this program hangs, and its next crashes.
cat >faulty <<END
#!/bin/sh
case \$1 in
    devices) exec "$gradmill" "\$@" --no-test ;;
    train) mkdir "$folder/hung" && { sleep 1000 & echo \$! >"$folder/sleeper"; wait; }; kill -SEGV \$\$ ;;
esac
exec "$gradmill" "\$@"
END
chmod +x faulty
! "$sources/bench/gpu/run" ./faulty out bf16 --small --limit 30 || fail "failures are not reported"
row '8B LoRA in bf16, 2 x 2,048 | stopped after [0-9]* s |'
row '8B LoRA in bf16, 1 x 8,192 | failed (ours-steps.*log) |'
row "8B QLoRA, 2 x 2,048 tokens | $rate "
! grep -qs '^State:.*sleeping' "/proc/$(cat sleeper)/status" || fail "the hung command's child lives on"
