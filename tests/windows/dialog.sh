#!/bin/sh
# A laptop's owner installs, changes, upgrades and removes the service with the mouse and the
# keyboard. The commands in this story only look at the result.
#
#   dialog.sh ZIP LINUX-PROGRAM DESK FAKE-LAPTOP
. tests/windows/desktop.sh
. tests/features/service/laptop.sh
desktop_open "$@"
laptop_gpus "$4" "$unpacked"

double_click() { machine_run click "$wine" start /unix "$1"; }
shows() { "$wine" "$desk" read >"$dir/dialog.log" 2>/dev/null && grep -q -e "$1" "$dir/dialog.log"; }
is_closed() { ! shows .; }
# shellcheck disable=SC2046 # two coordinates
click() { until_true shows " Button on $1\$" && xdotool mousemove $(grep " Button on $1\$" "$dir/dialog.log" | cut -d ' ' -f 1,2) click 1; }
# Clicks into the field below or beside a label, and replaces its text.
fill() { # LABEL TEXT
    until_true shows ' Edit on '
    # shellcheck disable=SC2046
    xdotool mousemove $(grep -A 1 -e " Static on $1" "$dir/dialog.log" | sed -n 2p | cut -d ' ' -f 1,2) click 1
    xdotool key ctrl+End ctrl+shift+Home BackSpace
    [ -z "$2" ] || xdotool type -- "$2"
    until_true shows " Edit on $2\$"
}
close() { click Close && until_true is_closed; }
status_has() { "$exe" service status --json >"$dir/status.log" 2>/dev/null; grep -q -e "$1" "$dir/status.log"; }
listed() { "$wine" reg query 'HKCU\Software\Microsoft\Windows\CurrentVersion\Uninstall\Gradmill' 2>/dev/null | grep -q 'gradmill-tray.exe" uninstall'; }
shortcut=$appdata/Roaming/Microsoft/Windows/Start\ Menu/Programs/Gradmill.lnk
key=$appdata/Local/gradmill/worker.key

broker_start --price 1000 --message 'Payments go out on the 3rd of each month & not before, so please send us your bank details in time.'
line=$(operate invite --role worker | grep 'service install') || fail "the operator has no line"

# ---- Inside the zip, Windows extracts only the program that is clicked ----

mkdir "$dir/alone" && cp "$unpacked/gradmill.exe" "$dir/alone"
double_click "$dir/alone/gradmill.exe"
until_true shows 'Extract All'
click OK
until_true is_closed
grep -q 'Double-click gradmill.exe' "$unpacked/START.txt" || fail "the zip does not say how to begin"

# ---- Mistakes, the pay, a change of mind, and the installation ----

double_click "$unpacked/gradmill.exe"
until_true shows 'Button off &Uninstall'
screenshot dialog-first.png
"$wine" "$unpacked/gradmill-tray.exe" || fail "a second double click fails"
click '&Install'
until_true shows "Paste the operator's line"
fill 'The &line' nonsense
click '&Install'
until_true shows 'That did not work'
shows 'is not of the form' || fail "the dialog does not say what is wrong with the line"
fill 'The &line' "$line"
fill '&Hours' evenings
click '&Install'
until_true shows 'Static on Hours: '
screenshot dialog-mistake.png
fill '&Hours' 'Mon-Sun'
fill 'Price of' 0,30
fill '&Watts' 120
click 'Show the &pay'
until_true shows 'This is what the PC would earn'
shows 'Static on At full load, cuda:0.* W cost ' || fail "the pay or the cost is missing"
screenshot dialog-pay.png
[ ! -e "$key" ] || fail "a look at the pay has made a key"

click '&Install'
until_true shows 'Testing this PC'
click Cancel
until_true shows 'Button on Close'
if [ -n "$(task)" ] || [ -e "$lasting" ]; then fail "a cancelled installation has left a service"; fi
click '&Install'
until_true shows 'msctls_progress32 on [3-9][0-9]'
shows 'Static on At full load, cuda:0' || fail "the installation does not show the pay"
screenshot dialog-test.png
until_true shows 'runs with these settings'
screenshot dialog-done.png
close
if [ -z "$(task)" ] || [ ! -f "$shortcut" ] || ! listed; then fail "Windows does not know of the service"; fi
cp "$key" "$dir/first.key"

# ---- The service needs neither the dialog nor the unpacked zip ----

mv "$unpacked" "$dir/newer"
sed -i "s|$unpacked|$dir/newer|" "$exe"
until_true status_has '"balance: '
for wanted in '"schedule":"Mon-Sun"' '"power-price":"0.30"' '"kind":"message"'; do until_true status_has "$wanted"; done
until_true icon_is $blue
menu_choose 4 tray-balance.png
until_true shows 'Edit on Mon-Sun'
fill '&Hours' 22:00-07:00
fill 'Price of' ''
fill '&Watts' ''
click '&Save'
until_true shows 'runs with these settings'
close
status_has '"schedule":"22:00-07:00"' || fail "the hours have not changed"
! status_has '"power-price"' || fail "the price of power is still set"
until_true icon_is $blue
menu_choose 1
until_true icon_is_gone
until_true status_has '"running":false'
double_click "$shortcut"
until_true icon_is $blue
is_closed || fail "the Start menu opens the dialog instead of the service"

# ---- An older zip asks first, and a newer one upgrades ----

sed -i '1s/^gradmill-[0-9.]*/gradmill-99.0.0/' "$lasting/BUILD.txt"
"$exe" service set --max-traffic 500GiB >"$dir/set.log" 2>&1 || fail "an option cannot be set"
double_click "$dir/newer/gradmill.exe"
until_true shows 'Button on &Replace'
close
grep -q '^gradmill-99' "$lasting/BUILD.txt" || fail "an older zip has replaced the service unasked"
sed -i '1s/^gradmill-[0-9.]*/gradmill-0.0.1/' "$lasting/BUILD.txt"
old=$(stat -c %i "$lasting/gradmill.exe")
ln "$lasting/gradmill.exe" "$dir/old.exe"
double_click "$dir/newer/gradmill-tray.exe"
until_true shows 'runs with these settings'
screenshot dialog-upgraded.png
close
cmp "$dir/newer/BUILD.txt" "$lasting/BUILD.txt" || fail "the upgrade has not arrived"
[ "$(stat -c %i "$lasting/gradmill.exe")" != "$old" ] || fail "the program was not replaced"
cmp "$key" "$dir/first.key" || fail "the upgrade has changed the key"
for wanted in '"schedule":"22:00-07:00"' '"max-traffic":"500GiB"' '"running":true'; do
    status_has "$wanted" || fail "the upgrade has lost $wanted"
done

# ---- The removal ----

until_true icon_is $blue
menu_choose 2
click '&No'
until_true shows 'Gradmill is installed'
click '&Uninstall'
click '&Yes'
until_true shows 'Gradmill is uninstalled'
screenshot dialog-uninstalled.png
close
until_true icon_is_gone
if [ -n "$(task)" ] || [ -e "$shortcut" ] || [ -e "$lasting" ] || listed; then fail "the removal has left something"; fi
cmp "$key" "$dir/first.key" || fail "the key is gone"
