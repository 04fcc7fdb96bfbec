#!/bin/sh
# The test scenario that systemd.sh runs as root inside its container.
# shellcheck disable=SC2016 # A label holds a dollar sign.
[ "$(cat /run/systemd/container 2>/dev/null)" = test ] || { echo "only systemd.sh may run this"; exit 1; }
. tests/e2e/market.sh
export HOME=/root
market_open /opt/gradmill
unset DBUS_SYSTEM_BUS_ADDRESS # market.sh hides the machine's bus, and this one is the container's own.
broker_start --price 1000
line="broker $(key_hex broker) at $address"
small='--threads 1 --memory 64MiB --test-for 100ms'
said() { grep -q -e "$1" "$dir/said.log" || fail "nothing was said of \"$1\""; }

useradd --create-home ada
systemctl start "user@$(id -u ada)" || fail "the user has no manager"
as_ada() { runuser -u ada -- env XDG_RUNTIME_DIR="/run/user/$(id -u ada)" "$@"; }
may_block() { runuser -u "$1" -- systemd-inhibit --what=sleep true 2>/dev/null; }

# ---- A user's service names the permission that it lacks, and the one command that grants it. ----

! may_block ada || fail "a user without a session may block sleep here anyway"
# shellcheck disable=SC2086 # These are several words.
as_ada "$gradmill" service install "$line" $small >"$dir/said.log" 2>&1 || fail "no user's service"
said 'may not keep this machine awake.* sudo /opt/gradmill service allow ada$'
[ -e /var/lib/systemd/linger/ada ] || fail "the service ends with the session"
top_names_gap() { as_ada "$gradmill" top --json | grep -q 'service allow ada'; }
until_true top_names_gap
! as_ada "$gradmill" service allow ada 2>/dev/null || fail "a user allowed it"
! "$gradmill" service allow 'ada"' 2>/dev/null || fail "a name with a quotation mark was taken"
mkdir /dev/dri
getent group render >/dev/null || groupadd render
install -m 660 -g render /dev/null /dev/dri/renderD128
"$gradmill" service allow ada || fail "root cannot allow it"
until_true may_block ada
id -Gn ada | grep -qw render || fail "the user cannot open the GPU"
! top_names_gap || fail "top names a gap that is closed"
as_ada "$gradmill" service uninstall || fail "the user's service stays"
rm -r /home/ada/.config/gradmill

as_ada sh tests/features/service/install.sh "$gradmill" real || fail "install.sh fails under the real systemd"
rm -r /home/ada/.config/gradmill

# ---- The Debian package's service ----

release=gradmill-1-linux-$(uname -m)
mkdir -p "$release/bin" "$release/share/man/man1" "$release/share/bash-completion/completions"
cp "$gradmill" "$release/bin/"
touch "$release/share/man/man1/gradmill.1" "$release/share/bash-completion/completions/gradmill"
tar -c "$release" | gzip -1 >"$release.tar.gz"
package=$(DPKG_DEB_COMPRESSOR_LEVEL=0 packaging/deb "$release.tar.gz" .) || fail "no package"
package_install() { dpkg -i "$package" >"$dir/said.log" 2>&1 || fail "the package cannot be installed"; }
package_install
said 'sudo gradmill service install'
systemctl is-enabled --quiet gradmill-worker || fail "a first installation does not enable the service"
until_true may_block gradmill
! as_ada gradmill service install "$line" >"$dir/said.log" 2>&1 || fail "a user changed the package's service"
said 'sudo /usr/bin/gradmill service install LINE'
echo take >/home/ada/policy
! gradmill service install "$line" --policy /home/ada/policy >"$dir/said.log" 2>&1 || fail "a hidden file was taken"
said 'the service cannot read'

cp /bin/sleep /home/ada/some-game
# shellcheck disable=SC2086
SUDO_USER=ada gradmill service install "$line" $small --no-idle --yield-to some-game --label 'a "b" $c %d' ||
    fail "the package's service does not start"
main_pid() { systemctl show --value -p MainPID gradmill-worker; }
tr '\0' '\n' <"/proc/$(main_pid)/cmdline" | grep -qxF 'a "b" $c %d' || fail "a value has changed"
top_says() { as_ada gradmill top --json 2>/dev/null | grep -q -e "$1"; }
until_true top_says '"slots":\[{'
! as_ada gradmill payout 0x0000000000000000000000000000000000000001 --chain 1 >"$dir/said.log" 2>&1 ||
    fail "a user without the key set the payout address"
said "needs the service's key"

# The service's sandbox must let the worker block sleep through the system bus, and see another
# user's program.
worker_start house --allow-sleep
job_write job 100000 2 0
operate credit "$dir/requester.key.pub" 1000 >/dev/null || fail "no credits"
job=$(ask submit "$dir/job.json" --budget 100 --json | text_field job)
blocks_sleep() { gradmill top >"$dir/top.log" && systemd-inhibit --list --no-legend | grep -q 'gradmill.* block'; }
until_true blocks_sleep
ask cancel "$job" >/dev/null
as_ada /home/ada/some-game 900 &
until_true top_says some-game
kill "$(pgrep -x -u ada some-game)"

# An upgrade restarts a running service and keeps its settings, but does not start a stopped one.
cp /var/lib/gradmill/worker.env "$dir/env.before"
old_pid=$(main_pid)
package_install
has_restarted() { [ "$(main_pid)" != "$old_pid" ] && systemctl is-active --quiet gradmill-worker; }
until_true has_restarted
cmp /var/lib/gradmill/worker.env "$dir/env.before" || fail "an upgrade changed the settings"
gradmill service uninstall >"$dir/said.log" 2>&1 || fail "the package's service stays"
said 'in escrow'
package_install
[ -z "$(systemctl list-jobs --no-legend gradmill-worker.service)" ] || fail "an upgrade starts the service"
! systemctl is-active --quiet gradmill-worker || fail "an upgrade started the service"
! systemctl is-enabled --quiet gradmill-worker || fail "an upgrade enabled the service"
touch /opt/out/passed
