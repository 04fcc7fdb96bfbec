# shellcheck shell=sh
# Helpers for the tests of docs/guides/. A guide's `sh` blocks lead from nothing to a result, and
# its test runs them as they are written. Blocks in any other language are output, files, or
# commands that need another machine.

# guide_commands PAGE: prints the lines of the page's `sh` blocks, in order.
guide_commands() {
    awk '/^```/ { running = !running && $0 == "```sh"; next } running' "$1"
}
