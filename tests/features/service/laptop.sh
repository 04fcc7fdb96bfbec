# The machine that people have: a usable card (cuda:0, "Fake 0") beside an integrated GPU without
# exact arithmetic (opencl:0), and the stock setting to sleep after five idle minutes.
#
#   . tests/features/service/laptop.sh
#   laptop_gpus FILE [UNPACKED]    after market_open; FILE is that of the target fake_laptop, and
#                                  UNPACKED the folder of gradmill.exe in a test of Windows
#
# The test is skipped if the program has no CUDA kernels. The card computes on the CPU, so give it
# tiny jobs and a short --test-for. --threads makes a provider's verbs take the CPU instead.
# $dir/card/0 holds its sensors, as tests/training/hw/fake_nvml.c describes.
#
# On Linux, with tests/roles/limits/machine.sh and after machine_isolate:
#
#   laptop_desk                    logs the owner in, who is present
#   laptop_idle SECONDS            says that the owner left so long ago; 0 brings the owner back
#   laptop_is_kept_awake
# shellcheck shell=sh disable=SC2154 # The test's helpers set $dir, $gradmill and $exe.

laptop_sleep_s=300

laptop_gpus() { # FILE [UNPACKED]
    unset CUDA_VISIBLE_DEVICES CUDA_DEVICE_ORDER
    export GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_NVML="$dir/card"
    mkdir -p "$dir/card" && echo 'self 0 0 0' >"$dir/card/0"
    if [ $# -gt 1 ]; then
        cp "${1%/*}"/*.dll "${1%/*}/../lib/nvcuda.dll" "$2/" || exit 1
        GM_FAKE_NVML=$(windows_path "$dir/card")
        export WINEDLLOVERRIDES="opencl=n${WINEDLLOVERRIDES:+;$WINEDLLOVERRIDES}"
        laptop_devices=$("$exe" devices --no-test)
    else
        export LD_LIBRARY_PATH="${1%/*}:${1%/*}/../lib"
        laptop_devices=$("$gradmill" devices --no-test)
    fi
    case $laptop_devices in
        *'built without CUDA kernels'*) echo "SKIPPED: gradmill was built without CUDA kernels" && exit 77 ;;
        *'Fake 0'*'Iris(R) Xe'*) ;;
        *) echo "FAILED: the laptop lacks a GPU: $laptop_devices" && exit 1 ;;
    esac
}

laptop_desk() {
    logind_start
    logind_session desk "$(id -u)" x11 active
    laptop_idle 0
}

laptop_is_kept_awake() { logind_inhibitors | grep -q block; }

# Like a desktop's power manager, this puts the machine to sleep unless something blocks that.
laptop_idle() { # SECONDS
    [ "$1" -lt $laptop_sleep_s ] || laptop_is_kept_awake || logind_sleep
    logind_set Idle "uint32:$1"
}
