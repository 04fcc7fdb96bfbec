#!/bin/sh
# Follows docs/guides/price-your-hardware.md on the CPU and a free port. The benchmark report must
# carry a proof and record its conditions, and the broker must end up with the price from the
# pricing table.
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
listens() { grep -qs "^broker .* at $address" broker.log; }

# shellcheck disable=SC2016 # the guide's shell expands it
reader_follow price-your-hardware.md -e "s/:7700/:$port/" -e '/^broker=\$!/a until_true listens' \
    -e '/^price=/i mv broker.log first.log' \
    -e '/^gradmill price --broker/a gradmill price --broker "$address" --broker-key broker.key.pub --json >at.json'

reader_saw '^   1 .*  reports/first.report$'
python3 - <<'END' || fail "the broker's price is not that of the table: $(cat prices.csv at.json)"
import csv, json
(row,) = csv.DictReader(open("prices.csv"))
unit, rate = float(row["per_tflops_hour"]), float(row["proven_flops_per_s"])
assert rate > 0 and abs(unit * rate / 1e12 / float(row["per_hour"]) - 1) < 1e-9
assert row["disturbed"] in ("yes", "no") and unit > 0.0299
assert abs(float(json.load(open("at.json"))["price"]) - unit) < 1e-6
END
