#!/bin/sh
# The Debian service gets at the GPUs with old and new drivers, and has them loaded before it starts.
set -eu
debian=$PWD/packaging/debian
worker=$debian/gradmill-worker.service
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# systemd matches "char-PATTERN" against the names in /proc/devices, as a shell would.
allowed() {
    sed -n 's/^DeviceAllow=char-\([^ ]*\) rw$/\1/p' "$worker" >"$folder/patterns"
    while read -r pattern; do
        # shellcheck disable=SC2254 # it is a pattern
        case $1 in $pattern) return 0 ;; esac
    done <"$folder/patterns"
    return 1
}
# Major 195 is nvidia-frontend up to driver 535, and nvidia and nvidiactl after it.
for name in nvidia-frontend nvidia nvidiactl nvidia-uvm nvidia-caps drm; do
    allowed $name || fail "the service is denied $name"
done
grep -qx 'DeviceAllow=/dev/dxg rw' "$worker" || fail "the service is denied the GPUs of WSL2"
for name in mem input video4linux alsa nvme; do
    ! allowed $name || fail "the service may use $name"
done

for key in Wants After; do
    grep -q "^$key=.*gradmill-gpu.service" "$worker" || fail "$key= lacks the unit that loads the driver"
done
! grep -q '^EnvironmentFile' "$debian/gradmill-gpu.service" || fail "root reads the worker's settings"

# calls TOOL...: what gpu-setup runs on a machine with these tools, of which NVIDIA's fail.
calls() {
    rm -rf "${folder:?}/bin"
    mkdir "$folder/bin"
    for tool in "$@"; do
        printf '#!/bin/sh\nprintf "%%s; " "%s $*"\ncase %s in nvidia*) exit 1 ;; esac\n' "$tool" "$tool" >"$folder/bin/$tool"
        chmod +x "$folder/bin/$tool"
    done
    PATH=$folder/bin "$debian/gpu-setup" 2>&1 || echo failed
}
[ "$(calls modprobe udevadm)" = "" ] || fail "without a driver something is done"
[ "$(calls modprobe nvidia-smi nvidia-modprobe)" = "nvidia-smi -L; nvidia-modprobe -u -c 0; " ] ||
    fail "the driver's tools are not used"
calls modprobe udevadm nvidia-smi | grep -q 'modprobe nvidia-uvm; udevadm settle[^;]*; $' ||
    fail "without nvidia-modprobe the module for CUDA is not loaded"

# tests/dist/package.sh asks systemd of the installed package in any case.
if command -v systemd-analyze >/dev/null; then
    for unit in gradmill-worker gradmill-gpu; do
        sed "s,/usr/bin/gradmill,/bin/true,; s,/usr/lib/gradmill,$debian," "$debian/$unit.service" >"$folder/$unit.service"
    done
    systemd-analyze verify --man=no "$folder"/*.service >"$folder/said" 2>&1 || fail "$(cat "$folder/said")"
    ! grep gradmill- "$folder/said" || fail "systemd objects to a unit"
fi
