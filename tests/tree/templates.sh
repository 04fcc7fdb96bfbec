#!/bin/sh
# Checks that every template for a scheduler, a cloud or Compose is listed in
# tests/e2e/templates.txt, with a registered test that finally checks that it has run all its
# templates.
set -eu
table=$(grep -v '^#' tests/e2e/templates.txt)
templates=$(find examples/batch examples/cloud examples/*.yaml docker/compose* -type f)
failed=0
complain() { echo "$*" >&2 && failed=1; }

for template in $templates; do
    printf '%s\n' "$table" | cut -d ' ' -f 1 | grep -qxF "$template" ||
        complain "$template: no test runs it (tests/e2e/templates.txt)"
done
while read -r template story; do
    [ -f "$template" ] || complain "$template is listed in tests/e2e/templates.txt, but does not exist"
    grep -q "^ *e2e_story(${story}[ )]" tests/e2e/CMakeLists.txt || complain "$template: e2e_$story is not registered"
    grep -qx "templates_all_ran $story" "tests/e2e/test_$story.sh" ||
        complain "$template: test_$story.sh does not call templates_all_ran"
done <<END
$table
END
exit $failed
