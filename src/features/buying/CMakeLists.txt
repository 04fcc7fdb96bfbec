gm_library(NAME gm_buying FOLDER features/buying
  SOURCES budget.c buyer.c feed.c feed_best.c fetch.c fetched.c folder.c job.c job_json.c job_page.c join.c kept.c listings.c offers.c quote.c settings.c
          steer.c submission.c submit.c
  DEPENDS gm_base gm_kernels gm_trust gm_http_server gm_model gm_rollout gm_job gm_pricing gm_message gm_trainer gm_client
          gm_call gm_inference gm_train)
