#!/bin/sh
# CMake and scripts/toolchain draw the line at the same versions, and say what to do. toolchain_older tests the fetching.
#
#   toolchain.sh COMPILER CMAKE
set -eu
compiler=$1 cmake=$2 sources=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin" "$work/scripts"
cp scripts/toolchain scripts/conda-create "$work/scripts/"
cd "$work"
for tool in cut dirname ln mkdir realpath rm sed uname; do ln -s "$(command -v $tool)" bin/; done

command_new() { # NAME BODY
    printf '#!/bin/sh\nPATH="%s"\n%s\n' "$PATH" "$2" >"bin/$1"
    chmod +x "bin/$1"
}

gcc_pretend() { # VERSION
    command_new cc "exec '$compiler' -w -U__clang__ -U__clang_major__ -U__GNUC__ -D__GNUC__=$1 \"\$@\""
}

expect() { # EXIT-CODE PATTERN COMMAND...
    code=$1 pattern=$2 result=0
    shift 2
    "$@" >said 2>&1 || result=$?
    [ "$result" -eq "$code" ] && echo "$(tr -s '\n ' ' ' <said)." | grep -q -e "$pattern" && return
    cat said
    echo "FAILED: $* gave $result, not $code and \"$pattern\""
    exit 1
}

alone() { env -i PATH="$work/bin" "$@"; }

command_new cmake "exec '$cmake' \"\$@\""
gcc_pretend 16
expect 0 '^[.]$' alone scripts/toolchain

gcc_pretend 15
expect 1 'missing: GCC 16 [.]' alone scripts/toolchain --check
expect 1 'cannot do without GCC 16,.*micromamba' alone scripts/toolchain
expect 1 'CC names cc, but' alone CC=cc scripts/toolchain
expect 1 'version 15.*needs GCC 16 or clang 22.*delete' "$cmake" -S "$sources" -B build -DCMAKE_C_COMPILER="$work/bin/cc"

# The compiler of a package gcc-16 is found beside an older cc.
command_new gcc-16 "exec '$compiler' -w -U__GNUC__ -D__GNUC__=16 \"\$@\""
expect 0 '^[.]$' alone scripts/toolchain
[ "$(readlink build-toolchain/bin/cc)" = "$work/bin/gcc-16" ]
rm -r bin/gcc-16 build-toolchain

# sudo hides the folder where micromamba's installer has put it.
mkdir -p home/.local/bin
command_new micromamba 'exit 1'
mv bin/micromamba home/.local/bin/
command_new getent "echo user:x:1000:1000::$work/home:/bin/sh"
expect 1 'installing from conda-forge' alone HOME=/nowhere SUDO_USER=user scripts/toolchain
expect 1 'installing from conda-forge' alone HOME="$work/home" scripts/toolchain

# This CMake accepts anything but the project's own requirement.
command_new cmake "! grep -qxF '$(head -n 1 "$sources/CMakeLists.txt")'"
expect 1 'missing: GCC 16 and CMake 4.4' alone scripts/toolchain --check

# A failed download leaves nothing that the next build would take for a compiler.
command_new micromamba 'exit 1'
expect 1 'cannot do without GCC 16 and CMake' alone scripts/toolchain
[ ! -e build-toolchain/bin ]
