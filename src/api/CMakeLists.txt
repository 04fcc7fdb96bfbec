add_custom_target(gm_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/commit.c
          -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake
  BYPRODUCTS commit.c)

gm_library(NAME gm_api FOLDER api
  SOURCES ${CMAKE_CURRENT_BINARY_DIR}/commit.c
          args.c environment.c forms.c context.c device.c gpu_choice.c gpu_presence.c job_options.c json.c record.c
          eval/data.c eval/eval.c eval/pass.c eval/summary.c
          local/event_file.c local/loss_log.c local/outdir.c
          local/answer_json.c local/init.c local/init_draft.c local/init_shards.c local/json_lines.c
          local/init_cards.c local/init_data.c local/init_fit.c local/reward_call.c local/rewards.c
          local/generate.c local/generate_file.c local/merge.c local/model.c local/resume.c
          local/dry_run.c local/profile.c local/pull.c local/train.c local/train_devices.c
          cache.c local/train_profile.c provenance/origin.c provenance/states.c
          verify/result.c verify/result_inputs.c verify/result_replay.c
          market/budget.c market/buyer.c market/feed.c market/fetch.c market/job.c market/job_json.c market/quote.c
          market/feed_best.c market/listings.c market/offers.c market/settings.c market/steer.c market/submission.c market/submit.c
          market/billing.c market/join.c market/ledger.c market/members.c market/prospect.c market/terms.c
          sweep/compare.c sweep/grid.c sweep/record.c sweep/sweep.c sweep/total.c
          hardware/bench.c hardware/bench_json.c hardware/bench_network.c hardware/bench_prove.c
          hardware/bench_report.c hardware/devices.c hardware/fine_tuning.c
          hardware/gpu_report.c hardware/gpu_report_cases.c hardware/gpu_report_times.c
          verify/token_text.c verify/token_text_broker.c verify/token_text_facts.c
          verify/token_text_json.c verify/token_text_worker.c verify/verify.c verify/verify_fraud.c
          verify/job_checks.c verify/verify_job.c verify/verify_papers.c verify/verify_report.c
          dir_lock.c http_options.c executable.c option_list.c price_hook.c
          pool/host_attend.c pool/host_check.c pool/hosts.c pool/job_needs.c pool/pool.c pool/portable.c pool/private.c
          pool/processes.c pool/rules.c pool/train.c
          worker/earnings_feed.c worker/earnings_view.c worker/events.c worker/folder.c
          worker/job_policy.c worker/join.c worker/lending.c worker/owner.c worker/slots_view.c worker/pages.c
          worker/run.c worker/worker.c
  DEPENDS gm_settlement gm_base gm_trust gm_hub gm_core gm_hw gm_pricing gm_model gm_conformance gm_data gm_job gm_proof gm_wire
          gm_client gm_worker_server gm_limits_server gm_web gm_ssh PkgConfig::JANSSON
  PRIVATE ${CMAKE_DL_LIBS})
target_include_directories(gm_api PUBLIC ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(gm_api PUBLIC gm_registry)
set_source_files_properties(executable.c price_hook.c PROPERTIES COMPILE_DEFINITIONS _GNU_SOURCE)
