# What the project promises of GPUs beside what the parts of bench/gpu/run measured, as a table.

# The number before a unit: "... 64 x 1024    81234.5 tokens/s (..." -> 81234.5
function before(unit,    words, count, i) {
    count = split($0, words, /[ ,]+/)
    for (i = 2; i <= count; i++)
        if (words[i] == unit)
            return words[i - 1]
    return 0
}

function row(what, bound, held, value) {
    if (value == "")
        printf "| %s | %s %.2f | not measured |\n", what, bound, held
    else
        printf "| %s | %s %.2f | %.3f%s |\n", what, bound, held, value,
            (bound == "at least") == (value >= held) || value == held ? "" : ", **missed**"
}

function over(a, b) { return a > 0 && b > 0 ? a / b : "" }

/^## / { peer = $NF }
/^geometric mean of the ratios: / { beside[peer] = $6 }
/no libcublasLt/ { no_library = 1 } # fast/1 is then no measure for tensor cores
/tensor2[45]\/2 training step gpt2 124M, / { tensor = before("tokens/s") }
/exact-f32\/1 training step gpt2 124M, / { exact = before("tokens/s") }
/fast\/1 training step gpt2 124M, / { fast = before("tokens/s") }
/^products of one GPT-2 124M step of .* first: / { products = before("tokens/s") } # the last is the step's
/"name": "PyTorch / { match($0, /"median": [0-9.]+/); torch = substr($0, RSTART + 10, RLENGTH - 10) }
/^tensor2[45]\/2 QLoRA step / { qlora = before("tokens/s") }
/^PEFT QLoRA step / { peft = before("tokens/s") }
/ stream .* of copy$/ {
    match($0, / stream [a-z_]+/)
    streams[++stream_count] = substr($0, RSTART + 8, RLENGTH - 8)
    shares[stream_count] = $(NF - 2)
}
/^gpt2 124M, 2 x 1024 / && traced_long == "" { traced_long = $8 }
/^gpt2 124M, 1 x 256 / && traced_short == "" { traced_short = $8 }

END {
    print "| | held to | measured |"
    print "|---|---|---|"
    row("exact products, of cuBLAS with CUBLAS_PEDANTIC_MATH", "at least", 0.90, beside["cuBLAS"])
    row("an exact step of GPT-2 124M, of the speed that its products alone have", "at least", 0.70, over(exact, products))
    row("a `fast/1` step of GPT-2 124M, of PyTorch's speed", "at least", 1, over(fast, torch))
    row("exact products on tensor cores, of cuBLASLt", "at least", 0.70, no_library ? "" : beside["cuBLASLt"])
    row("an exact step of GPT-2 124M on tensor cores, of `fast/1`", "at least", 0.60, no_library ? "" : over(tensor, fast))
    row("an exact QLoRA step of Llama 3.1 8B, of PEFT's speed", "at least", 1, over(qlora, peft))
    if (card ~ /RTX-4090$/)
        row("the same, of the 2,413 tokens/s that torchtune publishes for this card", "at least", 1, over(qlora, 2413))
    for (i = 1; i <= stream_count; i++)
        row("`" streams[i] "`, of the copy bandwidth", "at least", 0.80, shares[i])
    row("a traced step of 2 x 1024 tokens, of a plain one's time", "at most", 1.05, traced_long)
    row("a traced step of 1 x 256 tokens, of a plain one's time", "at most", 1.12, traced_short)
}
