# Finds in PTX what the profile does not allow: a float instruction that is not on the list below, so
# every fused multiply-add that nobody wrote (GM_FMA is compiled with the mark /*written*/), flushed
# subnormals, approximations, and products or sums without .rn, which the driver might fuse when it
# compiles the text for a device to come. Kernels of the tensor profiles, gm_k_tensor_*, round to bf16 and
# multiply on tensor cores, whose arithmetic they name. Kernels named gm_k_fast_* and gm_k_half_* serve fast/1 and are left out.
# gm_k_merge_lora alone may compute in binary64: a merged adapter is defined so, and no task can hold that operation.
# Its products of two f32 are exact, so its fused multiply-add rounds as a product and a sum do.
# Reads a file as nvcc -ptx writes it; prints "kernel: instruction" and fails.

/^[ \t]*(\.visible |\.weak )?\.(entry|func)/ {
    kernel = $0
    sub(/\(([^)]*)$/, "", kernel)
    sub(/.*[ \t)]/, "", kernel)
    kernels += /\.entry/
    next
}
/\/\*written\*\/ fma\.rn\.f32 / { written++; next }
{
    sub(/\/\/.*/, "")
    sub(/^[ \t{]+/, "")
    sub(/^@!?%p[0-9]+[ \t]+/, "")
    instruction = $1
}
instruction !~ /\.(b?f16|tf32|f32|f64|e[0-9]m[0-9])/ || instruction ~ /^\./ { next }
instruction !~ /ftz/ && instruction ~ /^(ld|st|mov|selp|setp|neg|abs)\./ { next }
instruction ~ /^cvt\.rn\.f32\.[us](8|16|32|64)$/ { next }
instruction ~ /^(add|sub|mul|div|sqrt)\.rn\.f32$/ { next }
kernel ~ /^gm_k_tensor_/ && instruction ~ /^(cvt\.rn\.bf16x2\.f32|mma\.sync\.aligned\.m16n8k16\.row\.col\.f32\.bf16\.bf16\.f32)$/ { next }
kernel ~ /^gm_k_tensor_/ && instruction == "wgmma.mma_async.sync.aligned.m64n192k16.f32.bf16.bf16" { next }
kernel ~ /^gm_k_(fast|half)_/ { next }
kernel == "gm_k_merge_lora" && instruction ~ /^((add|mul|fma)\.rn\.f64|cvt\.f64\.f32|cvt\.rn\.f32\.f64)$/ { next }
{
    if (!((kernel, instruction) in told))
        printf "%s: %s\n", kernel, $0
    told[kernel, instruction] = 1
    faults++
}

END {
    if (kernels == 0) {
        print "no kernel was found"
        faults++
    }
    if (faults == 0)
        printf "%d kernels, %d fused multiply-adds, all of them written\n", kernels, written
    exit faults > 0
}
