#!/bin/sh
# Follows docs/guides/federated-images.md, in which three sites train a head on DINOv2, and checks
# the accuracies and the epsilon that the page states. The second argument is the path of
# libgradmill.
# shellcheck source=tests/guides/servers.sh
. tests/guides/servers.sh
python=$(realpath -s "${GM_PYTHON:-build-torch/bin/python}")
"$python" -c 'import importlib.util as u; assert u.find_spec("torch") and u.find_spec("transformers")' ||
    { say "skipped: $python lacks torch or transformers"; exit 77; }
[ -d /usr/share/datasets/fashion-mnist ] || { say "skipped: dataset-fashion-mnist is not installed"; exit 77; }
servers_open "$1"
GRADMILL_LIBRARY=$(realpath "$2")
export GRADMILL_LIBRARY PYTHONPATH="$PWD/python" OMP_NUM_THREADS=1 LC_ALL=C.UTF-8
printf '#!/bin/sh\nexec "%s" "$@"\n' "$python" >"$dir/bin/python3"
chmod +x "$dir/bin/python3"
page=$PWD/docs/guides/federated-images.md
servers_follow "$page"

near() { awk -v a="$1" -v b="$2" -v most="$3" 'BEGIN { exit !(a != "" && b != "" && a - b <= most && b - a <= most) }'; }
accuracy_check() { # ROW TOLERANCE
    stated=$(sed -n "s/^| $1 | \([0-9.]*\) % |/\1/p" "$page")
    found=$(sed -n "s/^$1: \([0-9.]*\) %/\1/p" "$dir/guide.log")
    say "$1: $found %"
    near "$found" "$stated" "$2" || fail "$1: the accuracy is $found %, and the page says $stated %"
}

cd "$dir/federation" || exit 1
epsilon=$(sed -n 's/.*an epsilon of about \([0-9.]*\) .*/\1/p' "$page")
for site in 1 2 3; do
    gradmill data show --dir site$site --json >shown.json
    [ "$(number_field steps <shown.json)" -eq 12 ] || fail "site $site missed rounds: $(cat shown.json)"
    spent=$(sed -n 's/.*"epsilon_spent":\([0-9.]*\).*/\1/p' shown.json)
    near "$spent" "$epsilon" 0.05 || fail "site $site has spent $spent, and the page says $epsilon"
done
grep -q 'Secure aggregation: yes' model/README.md || fail "the model card does not state the privacy"
! grep -q 'not the model that was trained' "$dir/guide.log" || fail "load_into found other frozen weights"
accuracy_check "all images, without privacy" 0.7
accuracy_check "one site alone, without privacy" 0.7
# The tolerance is wider here, since the privacy noise moves this accuracy by a standard deviation
# of 0.7 points.
accuracy_check "federated, with privacy" 4
say "ok: epsilon $spent"
