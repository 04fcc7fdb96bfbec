gm_test(NAME job_best SOURCES test_best.c DEPENDS gm_base gm_trust gm_core gm_job)
gm_test(NAME job_graph SOURCES test_graph.c DEPENDS gm_base gm_trust gm_core gm_job)
gm_test(NAME job_move SOURCES test_move.c DEPENDS gm_base gm_trust gm_job)
gm_test(NAME job_recipe SOURCES test_recipe.c DEPENDS gm_base gm_trust gm_core gm_job)
