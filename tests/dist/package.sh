#!/bin/sh
# Installs the Debian package on a bare Debian, and checks the demo, manual page, shell completion
# and service as a new user gets them. Removing the package must leave only its folder, and purging
# it must leave nothing.
#
#   package.sh FOLDER-OF-THE-ARCHIVE SUITE
set -eu
. tests/dist/lib.sh
archive_find "$1"
suite=$2
[ "$(id -u)" -eq 0 ] || { echo "only root can make a root folder of its own"; exit 77; }
command -v debootstrap >/dev/null || { echo "debootstrap is not installed"; exit 77; }
mirror=$(apt-get indextargets --format "\$(REPO_URI)" | head -n 1)
root=$work/root
mkdir "$root"
mount -t tmpfs tmpfs "$root" 2>/dev/null || { echo "no file system of its own"; exit 77; }
trap 'umount -R -l "$root"; rm -rf --one-file-system "$work"' EXIT
trap 'exit 1' INT TERM HUP
debootstrap --variant=minbase --include=ca-certificates,man-db,systemd "$suite" "$root" "$mirror" >"$work/log" ||
    { tail -n 3 "$work/log"; echo "$mirror has no $suite"; exit 77; }
mount --bind /proc "$root/proc"
mount --bind /dev "$root/dev"

there() { env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive chroot "$root" "$@"; }
files() { # what a package may leave behind, without the records of apt and dpkg
    (cd "$root" && find . -xdev \( -path ./run -o -path ./tmp -o -path ./var/cache -o -path ./var/log -o -path ./var/lib/apt \
        -o -path ./var/lib/dpkg \) -prune -o -print | grep -v '^./etc/[a-z]*-$' | sort)
}

packaging/deb "$archive" "$root/tmp" >"$work/said"
files >"$work/before"
there apt-get install -y -q --no-install-recommends "/tmp/$(basename "$(cat "$work/said")")" >"$work/log" 2>&1 ||
    { tail "$work/log"; fail "it cannot be installed"; }
grep -q 'name a broker in /var/lib/gradmill/worker.env' "$work/log" || fail "nobody says what to do next"

there gradmill demo --steps 4 --workers 2 --dir /tmp/demo --json >"$work/said" 2>&1 ||
    { tail "$work/said"; fail "the demonstration ended with $?"; }
there man gradmill >"$work/page" 2>&1 || fail "there is no manual page"
grep -q '^SYNOPSIS' "$work/page" || fail "the manual page is empty"
# shellcheck disable=SC2016 # for the other shell
there bash -c '. /usr/share/bash-completion/completions/gradmill
    COMP_WORDS=(gradmill wor) COMP_CWORD=1 && _gradmill && echo "${COMPREPLY[@]}"
    COMP_WORDS=(gradmill worker --max-te) COMP_CWORD=2 && _gradmill && echo "${COMPREPLY[@]}"' >"$work/said"
[ "$(paste -sd ' ' "$work/said")" = "worker --max-temperature" ] || fail "completed to $(cat "$work/said")"

unit=/usr/lib/systemd/system/gradmill-worker.service
there systemd-analyze verify "$unit" "${unit%/*}/gradmill-gpu.service" >"$work/said" 2>&1 || fail "the unit is refused: $(cat "$work/said")"
[ ! -s "$work/said" ] || fail "systemd says of the unit: $(cat "$work/said")"
there systemd-analyze security --offline=true --threshold=25 "$unit" >"$work/said" 2>&1 ||
    fail "the service may do too much: $(tail -n 1 "$work/said")"
there systemctl is-enabled --quiet gradmill-worker || fail "the service would not start with the machine"

there apt-get remove -y -q gradmill >"$work/log" 2>&1 || { tail "$work/log"; fail "it cannot be removed"; }
files | diff "$work/before" - | sed -n 's/^[<>] //p' >"$work/left"
grep -qx ./var/lib/gradmill "$work/left" || fail "its folder went with it"
if grep -v '^./var/lib/gradmill' "$work/left"; then fail "removed, it leaves this behind"; fi
there apt-get purge -y -q gradmill >"$work/log" 2>&1 || { tail "$work/log"; fail "it cannot be purged"; }
files | diff "$work/before" - || fail "purged, it leaves this behind"
! there getent passwd gradmill || fail "its user is left"
