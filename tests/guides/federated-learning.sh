#!/bin/sh
# Follows docs/guides/federated-learning.md. Three sites train with version 2 of secure aggregation,
# and must reach the loss and the epsilon that the page states.
# shellcheck source=tests/guides/servers.sh
. tests/guides/servers.sh
command -v python3 >/dev/null || { say "skipped: there is no python3"; exit 77; }
servers_open "$1"
page=docs/guides/federated-learning.md
loss_max=$(sed -n 's/.*ends below \([0-9.]*[0-9]\).*/\1/p' $page)
epsilon=$(sed -n 's/.*an epsilon of about \([0-9.]*\) .*/\1/p' $page)
servers_follow $page

cd "$dir/federation" || exit 1
[ -s model/model.safetensors ] || fail "there is no model"
[ "$(grep -o ':v2+' job.json | wc -l)" -eq 3 ] || fail "a dataset does not require secure aggregation"
for site in 1 2 3; do
    gradmill data show --dir site$site --json >shown.json
    [ "$(number_field steps <shown.json)" -eq 48 ] || fail "site $site missed rounds: $(cat shown.json)"
done
spent=$(sed -n 's/.*"epsilon_spent":\([0-9.]*\).*/\1/p' shown.json)
[ "$(LC_ALL=C awk -v spent="$spent" 'BEGIN { printf "%.1f", spent }')" = "$epsilon" ] ||
    fail "site 3 has spent $spent, and the page says $epsilon"
loss=$(sed -n 's/.*"step":12,"loss_validation":\([^,}]*\).*/\1/p' model/log.jsonl)
LC_ALL=C awk -v loss="$loss" -v most="$loss_max" 'BEGIN { exit !(loss > 0 && loss < most) }' ||
    fail "the loss is $loss, and the page says below $loss_max"
say "ok: loss $loss, epsilon $spent"
