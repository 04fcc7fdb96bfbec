#!/bin/sh
# Tests which nvcc the build chooses or downloads for a given driver and GPU, using fake commands.
# The test toolchain_older downloads a real one.
# shellcheck disable=SC2016 # the commands' own variables
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin" "$work/a clone"
cp -R run scripts cmake/cuda.cmake "$work/a clone/"
cd "$work/a clone"
sed -i 's,/usr/local/cuda,/none,; s,/opt/cuda,/none,; s,/usr/lib/wsl,/none,; s,/proc/driver,/none,' scripts/nvcc.sh scripts/install-deps
echo '#!/bin/sh' >scripts/toolchain
for tool in awk cat cmake cp date dirname grep head ln mkdir mktemp ninja nproc paste realpath rm sed sh sleep sort tail tr uname; do
    ln -s "$(command -v $tool)" "$work/bin/"
done

command_new() { # NAME BODY
    printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1"
    chmod +x "$work/bin/$1"
}

nvcc_new() { # NAME VERSION OLDEST-ARCHITECTURE [WHAT-COMPILING-DOES]
    command_new "$1" "case \$1 in
        --version) echo 'Cuda compilation tools, release $2, V$2.86' ;;
        --list-gpu-code) printf 'sm_${newest:-120}\nsm_$3\n' ;;
        *) ${4:-} ;;
    esac"
}

expect() { # DRIVER "CAPABILITIES" PATTERN
    command_new nvidia-smi "case \$1 in *compute_cap) printf '%s\n' $2 ;; *) echo $1.54.15 ;; esac"
    rm -rf build-*
    mkdir -p build-nvcc/half-made
    env -i PATH="$work/bin" scripts/install-deps --gpu >said 2>&1 || { cat said && exit 1; }
    env -i PATH="$work/bin" scripts/cuda-here --nvcc >>said 2>&1 || true
    grep -q -e "$3" said || { cat said && echo "FAILED: driver $1 with $2: expected \"$3\"" && exit 1; }
}

command_new dpkg-query 'echo installed'
command_new apt-get 'exit 1'
nvcc_new from-pypi 13.0 75
nvcc_new from-conda 12.9 50
command_new python3 '[ ! -e "$3/half-made" ] && mkdir -p "$3/bin" && cp "${0%/*}/pip" "$3/bin/"'
command_new pip 'to=${0%/bin/pip}/lib/python3.10/site-packages/nvidia/cu13/bin; mkdir -p "$to" && cp "$PATH/from-pypi" "$to/nvcc"'

expect 580 8.9 'a clone/build-nvcc/.*/nvcc$'
expect 580 "6.1 12.0" 'build-nvcc/.*/nvcc$'
expect 580 "6.1 12.0" 'without CUDA kernels for the GPU of sm_61'
expect 550 8.9 'install micromamba or conda'
expect 550 8.9 'upgrade the driver to 580'
command_new conda 'mkdir -p "$5/bin" && cp "${0%/*}/from-conda" "$5/bin/nvcc"'
expect 550 8.9 'build-nvcc-12/bin/nvcc$'
expect 580 7.0 'build-nvcc-12/bin/nvcc$'
expect 580 "8.6 6.1" 'build-nvcc-12/bin/nvcc$'
expect 580 "8.6 3.5" 'build-nvcc/.*/nvcc$'
expect 515 8.6 'CUDA toolkit 11'

# An installed nvcc is used if it suits the driver and the GPU.
nvcc_new nvcc 12.4 50
expect 580 8.9 "${work##*/}/bin/nvcc$"
[ ! -e build-nvcc/installed ]
nvcc_new nvcc 13.0 75
expect 550 8.9 'build-nvcc-12/bin/nvcc$'
expect 515 8.6 'CUDA 13, which is too new for driver 515'
nvcc_new nvcc 11.5 35
expect 580 8.6 'build-nvcc/.*/nvcc$'
expect 515 8.6 "${work##*/}/bin/nvcc$"
nvcc_new nvcc 12.0 50 'echo "#error -- unsupported GNU version!"; exit 1'
expect 580 8.9 'build-nvcc/.*/nvcc$'

# A toolkit without machine code for the GPU is taken only if no other can be had, and the user is told.
(newest=90 && nvcc_new nvcc 12.4 50)
expect 580 12.0 'build-nvcc/.*/nvcc$'
expect 580 9.0 "${work##*/}/bin/nvcc$"
command_new pip 'exit 1'
expect 580 12.0 'older than the GPU of sm_120'
grep -q "${work##*/}/bin/nvcc$" said
nvcc_new nvcc 12.0 50 'echo "#error -- unsupported GNU version!"; exit 1'

# If downloading nvcc fails, the build falls back to the CPU only.
expect 580 8.9 'unsupported GNU version'
! grep 'CUDA toolkit' said || exit 1 # another toolkit would bring no g++
[ "$(env -i PATH="$work/bin" scripts/cuda-here 2>/dev/null)" = -DGM_CUDA=OFF ]

# If the downloaded nvcc is the one that fails, the message must not advise downloading it.
rm "$work/bin/nvcc"
nvcc_new from-pypi 13.0 75 'echo "error: exception specification is incompatible with that of previous function"; exit 1'
command_new pip 'to=${0%/bin/pip}/lib/python3.10/site-packages/nvidia/cu13/bin; mkdir -p "$to" && cp "$PATH/from-pypi" "$to/nvcc"'
expect 580 8.9 'toolkit 13 in its latest release'
! grep 'NVCC_CCBIN\|fetch nvcc from PyPI' said || exit 1

# A build for a remote host uses an nvcc that suits that host's driver, although this machine's
# driver and nvcc are newer.
nvcc_new nvcc 13.0 75
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(choice NONE)
include(cuda.cmake)
gm_nvcc_find()
message("${GM_CUDA_ARCHITECTURES} with ${GM_NVCC}")
END
portable_expect() { # CAPABILITIES DRIVER PATTERN
    env -i PATH="$work/bin" ./run portable "$1" "$2" >said 2>&1 || true # the project has no program to build
    grep -q "$3" build-portable/build.log || { cat said && echo "FAILED: portable $1 $2: expected \"$3\"" && exit 1; }
}
portable_expect 75,89 550 '^75;89 with .*a clone/build-nvcc-12/bin/nvcc$'
portable_expect 120 580 "^120 with .*${work##*/}/bin/nvcc$"

# Without a GPU, --cuda fetches an nvcc if the installed one rejects the compiler, and CMake takes that one.
rm -rf "$work/bin/nvidia-smi" build-*
nvcc_new from-pypi 13.5 75
nvcc_new nvcc 13.0 75 'echo "#error -- unsupported GNU version!"; exit 1'
configured() { # PATTERN
    env -i PATH="$work/bin" cmake -S . -B build-any -G Ninja >said 2>&1
    tr -s '\n ' ' ' <said | grep -q "$1" || { cat said && echo "FAILED: expected \"$1\"" && exit 1; }
}
configured 'No nvcc here works.*install-deps --cuda.*unsupported GNU version'
env -i PATH="$work/bin" scripts/install-deps --cuda >said
configured ' with [^ ]*a clone/build-nvcc/.*/nvcc'

# A driver without nvidia-smi is not passed over in silence.
command_new ldconfig :
[ "$(env -i PATH="$work/bin" scripts/cuda-here 2>&1)" = -DGM_CUDA=OFF ]
command_new ldconfig 'echo "	libcuda.so.1 (libc6,x86-64) => /lib/libcuda.so.1"'
env -i PATH="$work/bin" scripts/cuda-here 2>&1 | grep -q 'nvidia-utils'
