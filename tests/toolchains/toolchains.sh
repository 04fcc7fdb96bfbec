# shellcheck shell=sh
# Imitations of other systems' toolchains on Debian. Each use_* installs one into $home and puts it first in PATH.

environment_make() { # NAME PACKAGE...
    environment=${home:?}/$1
    shift
    [ "$(cat "$environment/installed" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$environment"
    scripts/conda-create "$environment" "$@"
    echo "$*" >"$environment/installed"
}

# A system whose compiler and CMake are too old, so that the build must fetch its own. The machine appears to have a T4
# whose driver is too old for nvcc 13.
use_older() {
    environment_make env gcc=13.3 cmake=3.28 python=3.10
    ln -s "$home/env/bin/gcc" "$home/bin/cc"
    ln -s "$home/env/bin/cmake" "$home/env/bin/ctest" "$home/bin/"
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$home/env/bin/python3" >"$home/bin/python3"
    # shellcheck disable=SC2016
    printf '#!/bin/sh\ncase $1 in *compute_cap) echo 7.5 ;; *) echo 550.54.15 ;; esac\n' >"$home/bin/nvidia-smi"
    chmod +x "$home/bin/python3" "$home/bin/nvidia-smi"
}

# Ubuntu builds its hardening into the compiler, so the flags are in a wrapper and not in CFLAGS.
use_ubuntu() {
    for name in cc c++; do
        cat >"$home/bin/$name" <<END
#!/bin/sh
case " \$* " in *" -O"[123s]" "*) set -- -D_FORTIFY_SOURCE=3 "\$@" ;; esac
exec "$(command -v "$name")" -fstack-protector-strong -fstack-clash-protection \\
    $([ "$(uname -m)" != x86_64 ] || echo -fcf-protection) -Wformat -Wformat-security -Wl,--as-needed,-z,relro,-z,now "\$@"
END
        chmod +x "$home/bin/$name"
    done
}

# Imitates Fedora and Arch, with the newest versions of the packages that docs/reference/install.md
# names.
use_newest() {
    environment_make env gcc gxx binutils cmake ninja pkg-config nng libsodium libhwloc libxml2-devel sqlite jansson \
        libcbor zlib libmd yaml pocl-cpu=7
    # Borrow the system's Criterion test library, since conda-forge has none.
    mkdir "$home/bin/include"
    ln -s /usr/include/criterion "$home/bin/include/"
    printf 'Name: criterion\nDescription:\nVersion: 2\nCflags: -isystem %s\nLibs: %s -Wl,--allow-shlib-undefined\n' \
        "$home/bin/include" "-Wl,$(pkg-config --variable=libdir criterion)/libcriterion.so" >"$home/bin/criterion.pc"
    export PATH="$home/env/bin:$PATH" CMAKE_PREFIX_PATH="$home/env" PKG_CONFIG_PATH="$home/bin"
    export OCL_ICD_VENDORS="$home/env/etc/OpenCL/vendors" POCL_CACHE_DIR="${GM_CHECK_CACHE:-$home}/pocl7"
}

use_clang() {
    command -v clang-22 >/dev/null || { echo "clang-22 is missing: scripts/install-deps --slow-tests"; exit 77; }
    export CC=clang-22 CXX=clang++-22
}

toolchain_use() { # NAME
    home=$PWD/build-toolchains/$1
    rm -rf "${home:?}/bin"
    mkdir -p "$home/bin"
    unset CC CXX
    export OCL_ICD_VENDORS=/dev/null XDG_CACHE_HOME="$home/cache" CCACHE_COMPILERCHECK=content
    "use_$1"
    PATH=$home/bin:$PATH
}
