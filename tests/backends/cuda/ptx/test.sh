#!/bin/sh
# Checks that nvcc's PTX of every kernel gives the right results in the interpreter, and that
# injected faults are detected.
#
#   test.sh NVCC CASES LIBRARIES FOLDER
#
# CASES is the program built from cases.c, and the PTX is kept in FOLDER. GM_PTX_ARCHITECTURES=89
# runs one architecture, and GM_PTX_ONLY=decoding one operation or family.
set -eu
nvcc=$1 cases=$2 libraries=$3 folder=$4
all="75 89 90a 120"
architectures=${GM_PTX_ARCHITECTURES:-$all}
only=${GM_PTX_ONLY:-}

fail() {
    echo "$*"
    exit 1
}

interpret() { # ARCHITECTURE PTX_FOLDER [ONLY]
    # Run in the temporary folder, since an injected fault may leave a core file.
    (cd "$work" && LD_LIBRARY_PATH=$libraries GM_FAKE_CUDA_CAPABILITY=${1%a} GM_FAKE_CUDA_PTX=$2 "$cases" ${3:+"$3"})
}

# Injects a fault into one PTX file with sed, and checks that the matmul cases, which passed before,
# now fail with MESSAGE.
plant() { # ARCHITECTURE UNIT MESSAGE SED_SCRIPT
    rm -rf "$work/planted"
    cp -r "$folder/sm_$1" "$work/planted"
    sed -E "$4" "$folder/sm_$1/$2.ptx" >"$work/planted/$2.ptx"
    if interpret "$1" "$work/planted" matmul >/dev/null 2>"$work/errors" || ! grep -q "$3" "$work/errors"; then
        cat "$work/errors"
        fail "sm_$1: $4 in $2.ptx did not cause \"$3\""
    fi
    echo "sm_$1: a fault that was planted in $2.ptx was found: $3"
}

faults_plant() { # ARCHITECTURE
    case $1 in
        75)
            # Swap the operands a and b of mma.
            plant "$1" tensor_int8 'values differ' '/mma[.]sync/s/\}, ([^,]*), ([^,]*), \{/}, \2, \1, {/'
            # An unknown instruction must be refused even where no thread can reach it.
            plant "$1" tensor_attention 'unknown instruction sin.approx' 's/ret;/ret; sin.approx.f32 %r1, %r1;/'
            ;;
        89)
            plant "$1" tensor_matmul_64 'values differ' 's/x4[.]trans/x4/'
            plant "$1" tensor_matmul_64 'values differ' '/cp[.]async[.]wait/d'
            ;;
        90a)
            # Use the matrix descriptor of b for a too.
            plant "$1" tensor_matmul_warpgroups 'values differ' '/mma_async/s/%rd[0-9]+, (%rd[0-9]+)/\1, \1/'
            plant "$1" tensor_int8 'values differ' '/bar[.]sync/d'
            ;;
        120)
            plant "$1" tensor_int8 'out of bounds' '/[.]shared [.]align/s/[0-9]\]/]/'
            plant "$1" tensor_int8 'misaligned' 's/[.]shared [.]align [0-9]+/.shared .align 4/'
            ;;
    esac
}

# Lists the kernels that have no launch in any of these outputs of CASES.
never_run() { # FILE...
    awk '{ runs[$1] += $2 } END { for (name in runs) if (runs[name] == 0) print name }' "$@"
}

for architecture in $architectures; do
    if ! "$nvcc" --list-gpu-arch 2>/dev/null | grep -qx "compute_${architecture%a}"; then
        echo "there is no nvcc that compiles for sm_$architecture"
        exit 77
    fi
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for architecture in $architectures; do
    rm -rf "$folder/sm_$architecture"
    sh tests/backends/cuda/ptx/compile.sh "$nvcc" "$architecture" "$folder/sm_$architecture"
    usage=$folder/sm_$architecture/usage.txt
    interpret "$architecture" "$folder/sm_$architecture" "$only" >"$usage" || fail "sm_$architecture failed"
    awk -v name="sm_$architecture" '$2 > 0 { ran++; reached += $3; all += $4 }
        END { printf "%s: %d of %d kernels ran, and %d %% of their instructions\n", name, ran, NR, 100 * reached / all }
    ' "$usage"
    cat "$usage" >>"$work/usage.txt"
    [ -n "$only" ] || faults_plant "$architecture"
done

if [ "$architectures" = "$all" ] && [ -z "$only" ]; then
    missed=$(never_run "$work/usage.txt")
    [ -z "$missed" ] || fail "these kernels ran under no architecture: $missed"
    # This tests the check above: Turing has no tensor cores for bf16, so its run alone must leave
    # kernels unused.
    never_run "$folder/sm_75/usage.txt" | grep -q tensor_matmul || fail "kernels that did not run go unnoticed"
fi
