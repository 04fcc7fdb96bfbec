#!/bin/sh
# Only src/foundations/base/os/ and the few folders of system_headers.txt use the operating system directly.
#
#   system_headers.sh              checks the tree in the current folder
#   system_headers.sh --self-test  proves that each kind of use is found
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)

# Prints the values of the table's lines of one kind, joined into a regular expression's
# alternatives.
listed() { # KIND TABLE
    sed -n "s/^$1 \([^:]*\).*/\1/p" "$here/$2" | tr ' ' '\n' | sed 's/[.]/[.]/g' | paste -sd '|' -
}

# Prints each forbidden use of the operating system, and fails if there is one.
uses_check() ( # ROOT
    cd "$1"
    files=$(find src kernels include -name '*.[ch]' | grep -vE "^($(listed folder system_headers.txt))" | sort)
    [ -n "$files" ] || { echo "there is no source to check"; exit 1; }
    portable="<($(listed header system_headers.txt))>|<($(listed library layers.txt))"
    calls=$(listed call system_headers.txt) names=$(listed name system_headers.txt)
    # shellcheck disable=SC2086 # one path per word
    faults=$(
        grep -HnE '^ *# *include *(<|"foundations/base/os/(posix|windows)/)' $files | grep -vE "$portable" || true
        LC_ALL=C awk -f "$here/code.awk" $files | grep -E "[^A-Za-z0-9_.>](($calls) *\(|($names)\b)"
    ) || true
    [ -z "$faults" ] || { printf '%s\n    src/foundations/base/os/ is the way to the operating system\n' "$faults"; exit 1; }
)

self_test() {
    root=$(mktemp -d)
    trap 'rm -rf "$root"' EXIT
    mkdir -p "$root/src/foundations/base/os/posix" "$root/src/foundations/tensors" "$root/kernels" "$root/include"
    printf '#include <unistd.h>\nFILE *f = fopen(a, b);\n' >"$root/src/foundations/base/os/posix/file.c"
    cat >"$root/src/foundations/tensors/good.c" <<'END'
#include <stdio.h>
#include <nng/nng.h>
#include "foundations/base/os/file.h"
/* fopen(path) in prose */
bool remove = store->rename(a, "PATH_MAX") && gm_path_remove(b) && GM_PATH_MAX;
END
    uses_check "$root" || { echo "self-test: something allowed was refused"; return 1; }
    while read -r fault; do
        for file in src/foundations/tensors/bad.c src/foundations/base/os/bad.h kernels/bad.h; do
            echo "$fault" >"$root/$file"
            if uses_check "$root" >/dev/null; then
                echo "self-test: not found in $file: $fault"
                return 1
            fi
            rm "$root/$file"
        done
    done <<'END'
#include <unistd.h>
#  include <sys/stat.h>
#include <windows.h>
#include <signal.h>
#include <sys/time.h>
#include "foundations/base/os/posix/native.h"
#include "foundations/base/os/windows/native.h"
FILE *file = fopen(path, "r");
rename (a, b);
char path[PATH_MAX];
off_t at;
END
    echo "self-test: every use of the system was found"
}

case ${1:-} in
    --self-test) self_test ;;
    *) uses_check . ;;
esac
