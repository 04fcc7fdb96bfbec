# Finds in LLVM's language what the profile does not allow: operations that may be fused, reordered
# or approximated, and functions that are not exact. Reads a file as clang -S -emit-llvm writes it
# for OpenCL C; prints "function: line" and fails.

BEGIN {
    n = split("fma sqrt any select isequal isnotequal isless isgreater isnan mul_hi clz atomic_min " \
              "barrier get_global_id get_local_id get_group_id get_num_groups get_local_size " \
              "get_global_size get_global_offset min max", word, " ")
    for (i = 1; i <= n; i++)
        exact[word[i]] = 1
}

function fault(text) {
    printf "%s: %s\n", name, text
    faults++
}

/^define / {
    name = $0
    sub(/\(.*/, "", name)
    sub(/.*@/, "", name)
    functions++
}
/ (reassoc|nnan|ninf|nsz|arcp|contract|afn|fast) / { fault("may be approximated: " $0) }
/@llvm\.(fmuladd|fma|exp2?|log(2|10)?|sin|cos|powi?|sqrt|experimental\.constrained)[.]/ { fault("a function of LLVM's: " $0) }
/!fpmath/ { fault("need not be rounded correctly: " $0) }
/"(unsafe-fp-math|no-nans-fp-math|no-infs-fp-math|no-signed-zeros-fp-math|approx-func-fp-math|less-precise-fpmad)"="true"/ {
    name = "options"
    fault($0)
}
/"denormal-fp-math(-f32)?"="/ && !/"denormal-fp-math(-f32)?"="ieee/ { name = "options"; fault($0) }
/^declare .*@_Z[0-9]+/ {
    called = $0
    sub(/.*@_Z/, "", called)
    length_of = called + 0
    sub(/^[0-9]+/, "", called)
    called = substr(called, 1, length_of)
    if (!(called in exact) && called !~ /^(vload|vstore|convert_|as_)/) {
        name = "declared"
        fault(called " is not among the exact functions")
    }
}

END {
    if (functions == 0) {
        print "no function was found"
        faults++
    }
    if (faults == 0)
        printf "%d functions, nothing fused or approximated\n", functions
    exit faults > 0
}
