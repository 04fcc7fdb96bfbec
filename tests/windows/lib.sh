# shellcheck shell=sh
# Adapts tests/cli/lib.sh for a test whose arguments are ZIP [LINUX-PROGRAM]. Its helpers then run
# the Windows program from the zip, in a folder with spaces and accents in its name.
linux=${2:+$(realpath "$2")}
zip=$(realpath "$1")
# shellcheck source=tests/windows/zip.sh
. tests/windows/zip.sh
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
zip_open "$zip" "$folder"
gradmill=$exe
mkdir "Mes modèles"
cd "Mes modèles" || exit 1

# Runs a helper of tests/cli/lib.sh with the Linux program.
on_linux() (
    gradmill=$linux
    "$@"
)

# Waits until a process has written into a file.
first_line_wait() { # PID FILE
    until [ -s "$2" ]; do
        kill -0 "$1" 2>/dev/null || fail "nothing was written to $2"
        sleep 0.05
    done
}
