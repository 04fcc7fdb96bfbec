#!/bin/sh
# cmake/compile-cached.sh compiles again whenever the result could differ, and only then: compile_cached.sh COMPILER
set -eu
script=$PWD/cmake/compile-cached.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
unset CCACHE_STATSLOG # these are no part of the check's hit rate
cat >compiler <<END
#!/bin/sh
[ "\$1" != -S ] || echo >>"$work/compiled"
exec "$1" "\$@"
END
chmod +x compiler
: >compiled
mkdir one
echo '#define N 111' >one/n.h
printf '#include "n.h"\nint n = N + MORE;\n' >one/n.c
cp -R one 'another clone'

expect() { # COMPILATIONS-SO-FAR VALUE CLONE MORE
    sh "$script" "$cache" out.s "$work/compiler" -S "-DMORE=$4" "$work/$3/n.c"
    [ "$(wc -l <compiled)" -eq "$1" ] && grep -qw "$2" out.s && return
    echo "FAILED: $*: $(wc -l <compiled) compilations, and $(cat out.s)"
    exit 1
}

cache=$work/cache
expect 1 111 one 0
expect 1 111 'another clone' 0
expect 2 112 one 1
echo '#define N 222' >one/n.h
expect 3 222 one 0
expect 3 111 'another clone' 0
cache=
expect 4 222 one 0
cache=/dev/null/unwritable
expect 5 222 one 0

for attempt in first second; do
    if sh "$script" "$work/cache" out.s "$work/compiler" -S "$work/one/n.c" 2>/dev/null; then
        echo "FAILED: a source with an error passed the $attempt time"
        exit 1
    fi
done
