# The rules of scheduling alone. tests/market holds the broker and the quote to each other.
gm_test(NAME test_rules SOURCES test_rules.c test_draw.c test_speed.c DEPENDS gm_rules)
