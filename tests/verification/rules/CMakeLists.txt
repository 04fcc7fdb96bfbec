# Unit tests of the scheduling rules. tests/roles/market checks that the broker and the price quote agree.
gm_test(NAME test_rules SOURCES test_rules.c test_draw.c test_speed.c DEPENDS gm_rules)
