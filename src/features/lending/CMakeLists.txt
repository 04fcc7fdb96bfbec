gm_library(NAME gm_lending FOLDER features/lending
  SOURCES broker_ranking.c cache.c condition.c day.c device_names.c profit.c tally.c
          earnings_feed.c energy.c events.c folder.c job_policy.c join.c lending.c owner.c pages.c price_hook.c prospect.c
          run.c slots_view.c worker.c
  DEPENDS gm_base gm_job gm_message gm_trust gm_http_server gm_backend gm_model gm_hw gm_pricing gm_client gm_limits gm_limits_server
          gm_worker_server gm_call gm_device_choice gm_buying gm_billing gm_service)
