gm_program(NAME gradmill
  SOURCES call.c help.c fields.c figure.c json_print.c key.c main.c progress.c roles.c secrets.c
          join.c
          billing/account.c billing/bond.c billing/claim.c billing/credit.c billing/payout.c
          billing/settle.c billing/terms.c
          buyer/amount.c buyer/budget.c buyer/cancel.c buyer/explain.c buyer/fetch.c buyer/offers.c
          buyer/broker_call.c buyer/recheck.c buyer/status.c buyer/submit.c buyer/watch.c
          buyer/priority.c buyer/share.c buyer/sweep.c
          hardware/bench.c hardware/bench_print.c
          hardware/devices.c hardware/price.c hardware/price_table.c
          hardware/selftest.c hardware/selftest_bench.c
          hardware/selftest_load.c hardware/selftest_report.c
          local/generate.c local/generate_file.c local/grad.c local/dry_run.c
          local/companion.c local/convert.c local/eval.c local/init.c local/merge.c
          local/pull.c local/train.c local/train_ssh.c local/stoppable.c
          operator/members.c
          provider/control_client.c
          provider/pause.c provider/service.c provider/top.c
          provider/worker_folder.c hardware/price_broker.c
          provider/worker.c
          verify/log.c verify/log_payouts.c verify/log_verify.c verify/log_witness.c
          verify/verify.c
          verify/verify_print.c
  DEPENDS gm_api gm_base gm_trust gm_tlog gm_hub gm_settlement gm_tensors gm_registry gm_hw gm_pricing gm_model gm_conformance gm_data
          gm_job gm_wire gm_client gm_worker_server gm_limits_server gm_proof gm_http_server gm_desktop gm_service)
gm_include_root(gradmill cli PRIVATE)

if(WIN32)
  target_sources(gradmill PRIVATE linux_verbs.c)
  add_dependencies(gradmill curl gradmill-tray)
  gm_program(NAME gradmill-tray SOURCES tray/main.c DEPENDS gm_base gm_service)
  target_link_options(gradmill-tray PRIVATE -Wl,--subsystem,windows)
else()
  target_sources(gradmill PRIVATE demo/demo.c demo/demo_stage.c operator/broker.c operator/broker_backup.c
    operator/quota_options.c operator/segment_options.c operator/simulate.c operator/up.c provider/data.c)
  target_link_libraries(gradmill PRIVATE gm_broker_server gm_simulate)
endif()
