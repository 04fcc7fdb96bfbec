gm_test(NAME hub_cache SOURCES test_cache.c DEPENDS gm_hub)
gm_test(NAME hub_retry SOURCES test_retry.c DEPENDS gm_hub)
