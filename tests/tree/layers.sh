#!/bin/sh
# Every #include of src/ and kernels/, and every library that CMake links, against the arrows of
# layers.txt.
#
#   layers.sh              checks the tree in the current folder
#   layers.sh --self-test  proves that forbidden includes are found
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)

# layers_check ROOT TABLE: one line per fault, exit code 1 when there is one.
layers_check() {
    (cd "$1" && find src kernels -name '*.[ch]' -o -name '*.def' -o -name '*.cl') | sort |
        (cd "$1" && xargs awk -f "$here/arrows.awk" -f "$here/layers.awk" -v table="$2")
}

# links_check ROOT TABLE: the same for CMake.
links_check() {
    (cd "$1" && find src -name CMakeLists.txt | sort | xargs awk -f "$here/arrows.awk" -f "$here/links.awk" -v table="$2")
}

# internal_check ROOT: a header that says "Internal to this folder" is included only in and below that folder.
internal_check() (
    cd "$1/src"
    ! grep -rlzE --include='*.h' 'Internal\s+to\s+this\s+folder' . | sed 's,^\./,,' | while read -r header; do
        grep -rlF "#include \"$header\"" . | grep -v "^\./${header%/*}/" | sed "s,\$,: $header is internal to its folder,"
    done | grep .
)

self_test() {
    root=$(mktemp -d)
    trap 'rm -rf "$root"' EXIT
    cd "$root"
    mkdir -p src/low/base src/low/tensors/ops src/low/cpu src/roles/worker src/roles/broker src/cli kernels/num
    cat >table <<'END'
area kernels:
area low: kernels
    layer base:
    layer tensors: base
    layer tensors/run: tensors
    private cpu: base
    layer .: cpu
area roles: low
    layer worker:
    layer broker:
area cli: roles
header roles/broker/open.h: roles/worker
library nng/: roles/worker
END
    printf '#include "low/base/a.h"\n#include <stdio.h>\n' >src/low/base/a.c
    printf '#include "low/tensors/ops/b.h"\n#include "low/base/a.h"\n#include "kernels/num/exp.h"\n' >src/low/tensors/ops/b.c
    printf '#include "low/cpu/c.h"\n' >src/low/registry.c
    printf '#include "roles/broker/open.h"\n#include "low/registry.h"\n#include <nng/nng.h>\n' >src/roles/worker/w.c
    printf '#include "roles/worker/w.h"\n' >src/cli/main.c
    layers_check "$root" "$root/table" || { echo "self-test: an allowed include was refused"; return 1; }
    # Each of these alone must be found.
    for fault in 'src/low/base/x.c:"low/tensors/b.h"' 'src/roles/worker/x.c:"roles/broker/b.h"' \
        'src/roles/broker/x.c:"roles/worker/w.h"' 'src/roles/broker/x.c:<nng/nng.h>' 'kernels/num/x.h:"low/base/a.h"' \
        'src/low/tensors/x.c:"../base/a.h"' 'src/low/tensors/x.c:"roles/broker/open.h"' \
        'src/low/tensors/x.c:"low/tensors/run/r.h"' 'src/low/tensors/x.c:"local.h"' 'src/cli/x.c:"nowhere/b.h"' \
        'src/cli/x.c:"roles/nowhere/b.h"' 'src/roles/x.c:<stdio.h>' 'src/cli/x.c:"low/base/a.h"' \
        'src/roles/worker/x.c:"kernels/num/exp.h"' 'src/roles/worker/x.c:"low/cpu/c.h"'; do
        printf '#  include %s\n' "${fault#*:}" >"${fault%%:*}"
        if layers_check "$root" "$root/table" >/dev/null; then
            echo "self-test: not found: $fault"
            return 1
        fi
        rm "${fault%%:*}"
    done
    printf '/* Internal to\n   this folder. */\n' >src/low/base/a.h
    if internal_check "$root" >/dev/null; then
        echo "self-test: not found: tensors includes an internal header of base"
        return 1
    fi
    printf 'gm_library(NAME gm_base FOLDER low/base\n  SOURCES a.c)\n' >src/CMakeLists.txt
    printf 'gm_library(NAME gm_tensors FOLDER low/tensors # gm_worker\n  DEPENDS gm_base)\n' >>src/CMakeLists.txt
    links_check "$root" "$root/table" || { echo "self-test: an allowed link was refused"; return 1; }
    printf 'gm_library(NAME gm_worker FOLDER roles/worker)\n' >>src/CMakeLists.txt
    printf 'gm_library(NAME gm_x FOLDER roles/broker\n  DEPENDS gm_base\n  PRIVATE gm_worker)\n' >>src/CMakeLists.txt
    if links_check "$root" "$root/table" >/dev/null; then
        echo "self-test: not found: the broker links the worker"
        return 1
    fi
    echo "self-test: every forbidden include was found"
}

case ${1:-} in
    --self-test) self_test ;;
    *)
        faults=0
        layers_check . "$here/layers.txt" || faults=1
        links_check . "$here/layers.txt" || faults=1
        internal_check . || faults=1
        exit $faults
        ;;
esac
