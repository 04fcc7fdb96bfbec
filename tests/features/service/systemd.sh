#!/bin/sh
# systemd.sh GRADMILL: tests the user service and the packaged service under a real systemd, logind
# and polkit. They run in namespaces, on an overlay of this machine's files whose changes stay in
# memory. The scenario is in container.sh.
set -eu
if [ "${1:-}" != --inside ]; then
    [ "$(id -u)" -eq 0 ] || { echo "only root can make a container"; exit 77; }
    for tool in /lib/systemd/systemd /usr/lib/polkit-1/polkitd /usr/bin/dbus-daemon; do
        [ -x $tool ] || { echo "$tool is not installed"; exit 77; }
    done
    work=$(mktemp -d)
    group=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)/gradmill-test-$$
    mkdir "$group" || { echo "there is no cgroup for a container"; exit 77; }
    trap 'find "$group" -depth -type d -exec rmdir {} +; rm -rf "$work"' EXIT
    trap 'exit 1' INT TERM HUP
    mkdir "$work/out" "$work/memory"
    # shellcheck disable=SC2016 # This is for the other shell.
    sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" timeout -s KILL $((${GM_E2E_PATIENCE_S:-570} + 20)) \
        unshare --mount --pid --net --uts --ipc --cgroup --kill-child sh "$0" --inside "$1" "$work" || true
    cat "$work/out/log"
    [ -e "$work/out/passed" ]
    exit
fi

gradmill=$2 work=$3 root=$3/memory/root
mount -t tmpfs tmpfs "$work/memory"
mkdir "$work/memory/upper" "$work/memory/work" "$root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$work/memory/upper,workdir=$work/memory/work" "$root"
for folder in dev run tmp home opt; do
    mount -t tmpfs -o mode=755 tmpfs "$root/$folder"
done
chmod 1777 "$root/tmp"
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom "$root/dev/"
ln -s /proc/self/fd "$root/dev/fd"
mount -t proc proc "$root/proc"
mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mkdir "$root/opt/tests" "$root/opt/out"
mount --bind "$work/out" "$root/opt/out"
cp -r packaging "$root/opt/"
cp -r --parents tests/e2e tests/features/service "$root/opt/"
strip -o "$root/opt/gradmill" "$gradmill"

# Keep this machine's own services from starting in the container.
rm -rf "$root"/etc/systemd/system/* "$root"/etc/systemd/user/* "$root"/lib/systemd/system/*.wants "$root/etc/fstab"
echo 0123456789abcdef0123456789abcdef >"$root/etc/machine-id"
cat >"$root/etc/systemd/system/story.service" <<END
[Unit]
Wants=dbus.socket dbus.service systemd-logind.service systemd-journald.service
After=dbus.service systemd-logind.service
SuccessAction=exit-force
FailureAction=exit-force
[Service]
WorkingDirectory=/opt
ExecStart=/bin/sh tests/features/service/container.sh
StandardOutput=append:/opt/out/log
Environment=GM_E2E_PATIENCE_S=${GM_E2E_PATIENCE_S:-570}
END
cd "$root"
mkdir .old
pivot_root . .old
umount -l /.old
exec env -i container=test setpriv --bounding-set -sys_module,-sys_time,-sys_rawio /lib/systemd/systemd --unit=story.service
