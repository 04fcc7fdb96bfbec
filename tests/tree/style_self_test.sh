#!/bin/sh
# Proves that style.sh and docs.sh find what they look for.
set -eu
style=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)/style.sh
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/src" "$root/kernels" "$root/bench" "$root/tests" "$root/packaging"

header() {
    printf '/* What it is for. */\n#ifndef GM_%s_H\n#define GM_%s_H\nint a;\n#endif\n' "$1" "$1"
}
lines() {
    awk -v n="$1" 'BEGIN { for (i = 0; i < n; i++) print "    a++;" }'
}
expect_fault() {
    if sh "$style" "$root" >/dev/null; then
        echo "self-test: not found: $1"
        exit 1
    fi
    rm -f "$root"/src/bad*
}

header GOOD >"$root/src/good.h"
{ printf 'int f(void)\n{\n'; lines 70; echo '}'; lines 500; } >"$root/src/good.c"
sh "$style" "$root"

header GOOD >"$root/src/bad.h"; expect_fault "a guard used twice"
echo 'int a;' >"$root/src/bad.h"; expect_fault "a header without comment"
printf '/* x */\n#include <stdio.h>\n' >"$root/src/bad.h"; expect_fault "a header without guard"
lines 601 >"$root/src/bad.c"; expect_fault "a long file"
awk 'BEGIN { printf "int %0100d;\n", 0 }' >"$root/src/bad.c"; expect_fault "a long line"
{ printf 'int f(void)\n{\n'; lines 71; echo '}'; } >"$root/src/bad.c"; expect_fault "a long function"
printf '/* TO''DO */\n' >"$root/src/bad.c"; expect_fault "unfinished work"
printf 'int a; \n' >"$root/src/bad.c"; expect_fault "a blank at the end"
for i in $(seq 44); do : >"$root/src/bad$i.txt"; done; expect_fault "a crowded folder"
echo "self-test: every fault was found"

docs=$(dirname "$style")/docs.sh
# shellcheck disable=SC2016 # backquotes as text
printf '# A `b`, c\nSee `src/good.h`, `src/*.c`, [this](src/good.c) and [above](#a-b-c).\n' >"$root/README.md"
sh "$docs" "$root"
# shellcheck disable=SC2016
for text in '`src/gone.h`' '[that](src/gone.h)' '[there](#gone)'; do
    echo "$text" >"$root/README.md"
    if sh "$docs" "$root" >/dev/null; then
        echo "self-test: not found: $text"
        exit 1
    fi
done
echo "self-test: every dead pointer was found"

# Each page passes at its limit, and is named when it has one word more. The pages stay, so their sum has no limit.
echo 'A page.' >"$root/README.md"
mkdir -p "$root/docs/guides" "$root/docs/reference" "$root/docs/internals" "$root/docs/adr" "$root/bench/results"
seq 70000 | tee "$root/docs/internals/long.md" >"$root/docs/adr/long.md"
for limit in README.md:1200 docs/guides/a.md:1000 docs/reference/a.md:3000 docs/README.md:3000 SECURITY.md:3000 \
    bench/results/a.md:3000; do
    page=${limit%:*} most=${limit#*:}
    seq $((most + 1)) >"$root/$page"
    if said=$(sh "$docs" "$root") || ! echo "$said" | grep -qF "$page has $((most + 1)) words"; then
        echo "self-test: not found: more than $most words in $page"
        exit 1
    fi
    seq "$most" >"$root/$page"
    sh "$docs" "$root"
done
echo "self-test: every long page was found"

# A walk may name what the sources have. A part of a name, or a name that only a page has, is wrong.
echo 'struct gm_thing *gm_thing_new(void);' >"$root/src/thing.c"
walk=$root/docs/internals/walk-job.md
# shellcheck disable=SC2016 # backquotes as text
right='`gm_thing_new` gives no gm_other but a `struct gm_thing`.'
echo "$right" >"$walk"
sh "$docs" "$root"
for name in gm_gone 'struct gm_gone' gm_thing_ne gradmill_gone; do
    for before in '' "$right"; do
        echo "$before See \`$name\`." >"$walk"
        if said=$(sh "$docs" "$root") || ! echo "$said" | grep -qF "there is no ${name#struct } in"; then
            echo "self-test: not found: the wrong name $name"
            exit 1
        fi
    done
done
echo "self-test: every wrong name was found"
