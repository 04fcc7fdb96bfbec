# shellcheck shell=sh
# Finds an nvcc that suits this machine's NVIDIA driver and GPUs. The script that sources this file
# must set $root to the root of the source tree.

# Every compilation by nvcc takes these flags; cmake/cuda.cmake reads the line below. g++ defines _GNU_SOURCE, under which
# glibc 2.41 and later declare sinpi, cospi or rsqrt in another way than the headers of toolkits before 13.2 do.
# The kernels need no newer C++, and old cards and drivers need toolkits that know none.
nvcc_flags="-std=c++17 -U_GNU_SOURCE -D_DEFAULT_SOURCE"

# Prints a field of nvidia-smi for each GPU. WSL2's folder is added because sudo drops it from PATH.
# GM_GPUS can describe another machine's GPUs and driver instead, as in "75,89 550".
gpus_ask() { # FIELD
    case ${GM_GPUS:-}:$1 in
        :*) ;;
        *:compute_cap) echo "${GM_GPUS% *}" | tr , '\n' && return ;;
        *) echo "${GM_GPUS#* }" && return ;;
    esac
    PATH=$PATH:/usr/lib/wsl/lib nvidia-smi --query-gpu="$1" --format=csv,noheader 2>/dev/null
}

# NVIDIA's driver can be installed without nvidia-smi, as by `ubuntu-drivers install --gpgpu`.
driver_is_installed() {
    [ -e /proc/driver/nvidia/version ] || PATH=$PATH:/usr/sbin:/sbin ldconfig -p 2>/dev/null | grep -q 'libcuda[.]so[.]1 '
}

# Sets $capabilities ("75;89"), $driver (550), and $driver_cuda, the newest major version of nvcc
# whose kernels that driver loads. $card is the oldest compute capability that the functions below
# must support, and starts as that of the oldest GPU. Fails if there is no GPU.
gpus_read() {
    answer=$(gpus_ask compute_cap) || return 1
    capabilities=$(echo "$answer" | tr -d '. \r' | grep -x '[0-9][0-9]*' | sort -nu | paste -sd ';' -)
    card=${capabilities%%;*}
    driver=$(gpus_ask driver_version | sed -n '1s/^\([0-9]*\).*/\1/p')
    driver_cuda=$((${driver:-0} >= 580 ? 13 : ${driver:-0} >= 525 ? 12 : 11))
    [ -n "$card" ]
}

# Makes the functions below ask only that an nvcc works, for a build that is meant for other machines.
gpus_ignore() { capabilities=0 card=999 driver_cuda=99; }

# Advances $card to the next newer GPU, so that an old display card does not keep the others from
# using CUDA. Fails if $card is already the newest.
card_drop() {
    [ "$card" != "${capabilities##*;}" ] || return 1
    card=${capabilities#*"$card;"}
    card=${card%%;*}
}

nvcc_major() { "$1" --version 2>/dev/null | sed -n 's/.*release \([0-9]*\).*/\1/p'; }

# Tests an nvcc by compiling an empty file. Even that includes the toolkit's headers, which reject a
# g++ or a glibc that is too new for them.
nvcc_try() (
    trial=$(mktemp -d)
    trap 'rm -rf "$trial"' EXIT
    : >"$trial/empty.cu"
    # shellcheck disable=SC2086 # several flags
    "$1" $nvcc_flags -ptx "$trial/empty.cu" -o "$trial/empty.ptx"
)

# Prints what is wrong with an nvcc, if anything. A GPU that is too new for it is no fault, since
# the driver can compile PTX.
nvcc_fault() { # NVCC
    major=$(nvcc_major "$1")
    oldest=$("$1" --list-gpu-code 2>/dev/null | tr -cd '0-9\n' | sort -n | head -n 1)
    if [ -z "$major" ] || [ -z "$oldest" ]; then
        echo "$1 is broken, or older than CUDA 11.1."
    elif [ "$major" -gt "$driver_cuda" ]; then
        echo "$1 is of CUDA $major, which is too new for driver $driver."
    elif [ "$card" -lt "$oldest" ]; then
        echo "$1 compiles for sm_$oldest and later, but the GPU is sm_$card."
    elif ! said=$(nvcc_try "$1" 2>&1); then
        case $said in
            *'exception specification is incompatible'*)
                echo "$1 has headers that conflict with this system's glibc, so it takes a later release. nvcc says:" ;;
            *'unsupported '*' version'* | *'host compiler'* | *cc1plus* | */c++/*)
                echo "$1 needs a g++ that it supports: install one, or name it in NVCC_CCBIN. nvcc says:" ;;
            *) echo "$1 cannot compile an empty file. nvcc says:" ;;
        esac
        echo "$said" | grep -m 1 -i 'error\|fatal' || echo "$said"
    fi
}

# Lists the nvcc candidates: GM_NVCC, which CMake passes on, then the machine's own, and then those
# that scripts/install-deps has fetched.
nvccs_list() {
    for candidate in "${GM_NVCC:-}" "$(command -v nvcc)" /usr/local/cuda*/bin/nvcc /opt/cuda/bin/nvcc \
        "${root:?}/build-nvcc/cuda/bin/nvcc" "$root/build-nvcc-12/bin/nvcc"; do
        [ ! -x "$candidate" ] || echo "$(cd "${candidate%/*}" && pwd -P)/nvcc"
    done | awk '!seen[$0]++'
}

# Whether an nvcc makes machine code for the newest GPU, which runs that of its own major version.
nvcc_is_native() { # NVCC
    newest=$("$1" --list-gpu-code | tr -cd '0-9\n' | sort -n | tail -n 1)
    [ $((newest / 10)) -ge $((${capabilities##*;} / 10)) ]
}

nvcc_find() { # OLDEST-MAJOR-VERSION [native]
    nvccs_list | while read -r candidate; do
        if [ -z "$(nvcc_fault "$candidate")" ] && [ "$(nvcc_major "$candidate")" -ge "$1" ] &&
            { [ -z "${2:-}" ] || nvcc_is_native "$candidate"; }; then
            echo "$candidate"
            break
        fi
    done | grep .
}

# Our kernels have not been tried with nvcc 11, so it is the last resort.
nvcc_choose() { nvcc_find 12 native || nvcc_find 12 || nvcc_find 11; }

nvccs_faults() { nvccs_list | while read -r candidate; do nvcc_fault "$candidate"; done; }

# The major version to install. nvcc 13 has dropped the cards before Turing, and 12 those before Maxwell.
nvcc_wanted() {
    card_cuda=$((card >= 75 ? 13 : card >= 50 ? 12 : 11))
    echo $((card_cuda < driver_cuda ? card_cuda : driver_cuda))
}

nvcc_advice() {
    echo "Gradmill is built without CUDA kernels for the GPU of sm_$card, because no nvcc here suits it and driver $driver."
    ! in_wsl || echo "WSL2 has no OpenCL for NVIDIA's cards, so that GPU cannot be used."
    faults=$(nvccs_faults)
    [ -z "$faults" ] || echo "$faults"
    case $faults in *NVCC_CCBIN*) return ;; esac
    echo "Install NVIDIA's CUDA toolkit $(nvcc_wanted) in its latest release (https://developer.nvidia.com/cuda-toolkit-archive), and build again."
    case $(nvcc_wanted):$faults in
        13:*/build-nvcc/* | 12:*/build-nvcc-12/*) ;; # Fetching it again would not help.
        13:*) echo "Or let scripts/install-deps --gpu fetch nvcc from PyPI." ;;
        12:*) echo "Or install micromamba or conda, and let scripts/install-deps --gpu fetch nvcc from conda-forge." ;;
    esac
    if [ "$card" -ge 75 ] && [ "$driver_cuda" -lt 13 ]; then
        echo "Or upgrade the driver to 580 or later, and let scripts/install-deps --gpu fetch nvcc from PyPI."
    fi
}

in_wsl() { uname -r | grep -qi microsoft; }
