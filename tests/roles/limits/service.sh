#!/bin/sh
# Checks that the Debian package's systemd service may access the GPUs under old and new drivers,
# and that the drivers are loaded before it starts.
set -eu
debian=$PWD/packaging/debian
worker=$debian/gradmill-worker.service
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# Succeeds if the service may use this kind of device. systemd matches "char-PATTERN" as a glob
# against the names in /proc/devices.
allowed() {
    sed -n 's/^DeviceAllow=char-\([^ ]*\) rw$/\1/p' "$worker" >"$folder/patterns"
    while read -r pattern; do
        # shellcheck disable=SC2254 # it is a pattern
        case $1 in $pattern) return 0 ;; esac
    done <"$folder/patterns"
    return 1
}
# Major device number 195 is named nvidia-frontend up to driver 535, and nvidia and nvidiactl after
# it.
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

# calls TOOL...: prints the commands that gpu-setup runs on a machine with these tools. The fakes of
# NVIDIA's tools fail.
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

# This check is optional, since tests/dist/package.sh has systemd verify the installed units.
if command -v systemd-analyze >/dev/null; then
    for unit in gradmill-worker gradmill-gpu; do
        sed "s,/usr/bin/gradmill,/bin/true,; s,/usr/lib/gradmill,$debian," "$debian/$unit.service" >"$folder/$unit.service"
    done
    systemd-analyze verify --man=no "$folder"/*.service >"$folder/said" 2>&1 || fail "$(cat "$folder/said")"
    ! grep gradmill- "$folder/said" || fail "systemd objects to a unit"
fi
