gm_test(NAME api_context SOURCES test_context.c DEPENDS gm_api LABELS tsan)
