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

# Ubuntu builds its hardening into the compiler, so the flags are in a wrapper and not in CFLAGS. conda-forge's gcc
# gets the system's headers and libraries in place of its own.
ubuntu_gcc_make() { # FORTIFICATION-LEVEL
    triple=$(uname -m)-linux-gnu
    for names in cc:gcc gcc:gcc c++:g++ g++:g++; do
        compiler=$home/env/bin/$(uname -m)-conda-linux-gnu-${names#*:}
        cat >"$home/bin/${names%:*}" <<END
#!/bin/sh
# $("$compiler" -dumpfullversion)
case " \$* " in *" -O"[123s]" "*) set -- -D_FORTIFY_SOURCE=$1 "\$@" ;; esac
exec "$compiler" --sysroot=/ -B/usr/bin -B/usr/lib/$triple -idirafter /usr/include/$triple \\
    -fstack-protector-strong -fstack-clash-protection $([ "$(uname -m)" != x86_64 ] || echo -fcf-protection) \\
    -Wformat -Wformat-security -Wl,--as-needed,-z,relro,-z,now,-rpath,"$home/env/lib" "\$@"
END
        chmod +x "$home/bin/${names%:*}"
    done
}

# Imitates Ubuntu 22.04, but with Debian 12's nng, libsodium, libcbor, libmd and libyaml. The
# machine appears to have a T4 whose driver is too old for nvcc 13.
use_ubuntu22() {
    environment_make env gcc=11.4 gxx=11.4 sqlite=3.37 libhwloc=2.7
    environment_make tools cmake=3.22 python=3.10
    ubuntu_gcc_make 2
    ln -s "$home/tools/bin/cmake" "$home/tools/bin/ctest" "$home/bin/"
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$home/tools/bin/python3" >"$home/bin/python3"
    # shellcheck disable=SC2016
    printf '#!/bin/sh\ncase $1 in *compute_cap) echo 7.5 ;; *) echo 550.54.15 ;; esac\n' >"$home/bin/nvidia-smi"
    chmod +x "$home/bin/python3" "$home/bin/nvidia-smi"
    export PKG_CONFIG_PATH="$home/env/lib/pkgconfig"
}

use_ubuntu24() {
    environment_make env gcc=13.3 gxx=13.3
    ubuntu_gcc_make 3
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
    command -v clang-19 >/dev/null || { echo "clang-19 is missing: scripts/install-deps --slow-tests"; exit 77; }
    export CC=clang-19 CXX=clang++-19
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
