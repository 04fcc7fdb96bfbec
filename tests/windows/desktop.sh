# shellcheck shell=sh disable=SC2034 # The stories use these variables.
# Helpers for the stories of the Windows service, which get a Wine prefix and a real X server of
# their own. The tray's icon is found by its colour. Screenshots are left beside the zip.
#
#   desktop_open ZIP LINUX-PROGRAM DESK
. tests/e2e/market.sh
. tests/roles/limits/machine.sh
. tests/windows/zip.sh
green=2ea043 blue=3b82f6 grey=8b949e amber=d29922 red=e5484d

desktop_open() {
    machine_needs Xvfb xdotool
    market_open "$2"
    zip_open "$1" "$dir"
    desk=$3 shots=$(dirname "$1") screen=$PWD/tests/windows/screen.py
    # The scheduled task and the user's folders live in the Wine prefix.
    export GM_WINE_PREFIX="$dir/wine"
    unset XDG_CONFIG_HOME XDG_STATE_HOME
    trap 'wine_end $?; market_close' EXIT
    machine_run xvfb Xvfb -displayfd 9 -screen 0 800x600x24 -fbdir "$dir" -noreset -nolisten tcp -extension GLX 9>"$dir/display"
    until_true test -s "$dir/display"
    DISPLAY=:$(cat "$dir/display")
    export DISPLAY
    "$exe" --version >/dev/null 2>&1 || fail "Wine does not start the program"
    appdata=$(echo "$GM_WINE_PREFIX"/drive_c/users/*/AppData)
    lasting=$appdata/Local/Programs/Gradmill
}

wine_end() { env -u TMPDIR WINEPREFIX="$GM_WINE_PREFIX" wineserver -k; return "$1"; }

screenshot() { python3 "$screen" "$dir/Xvfb_screen0" save "$shots/$1"; }
icon_is() { place=$(python3 "$screen" "$dir/Xvfb_screen0" find "$1"); }
icon_is_gone() { ! icon_is $green && ! icon_is $blue && ! icon_is $grey && ! icon_is $amber && ! icon_is $red; }
menu_is_open() { "$wine" "$desk" menu >"$dir/menu.log" 2>/dev/null; }
# Opens the tray icon's menu, and clicks the NUMBERth command from the bottom.
menu_choose() { # NUMBER [SCREENSHOT]
    # shellcheck disable=SC2086 # two coordinates
    xdotool mousemove $place click 3
    until_true menu_is_open
    read -r x y row <"$dir/menu.log"
    xdotool mousemove "$x" $((y - ($1 - 1) * row))
    [ -z "${2:-}" ] || screenshot "$2"
    xdotool click 1
}

top_says() { "$exe" top --json 2>/dev/null | grep -q -e "$1"; }
# The worker's label or its folder names the story's folder.
worker_pid() { pgrep -f -- "gradmill.exe.* worker .*$(basename "$dir")"; }
worker_is_gone() { ! worker_pid >/dev/null; }
# shellcheck disable=SC2154 # The story sets $pid.
worker_is_new() { [ -n "$(worker_pid)" ] && [ "$(worker_pid)" != "$pid" ]; }
task() { cat "$GM_WINE_PREFIX"/drive_c/windows/system32/[Tt]asks/Gradmill\ worker\ S-1-5-* 2>/dev/null; }
