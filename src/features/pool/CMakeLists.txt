if(WIN32)
  set(sources linux_only.c)
else()
  set(sources executable.c folder.c host_attend.c host_check.c host_life.c host_devices.c hosts.c job_needs.c keys.c
    pool.c portable.c private.c processes.c results.c sweep_cancel.c sweep_check.c train.c)
  set(ssh gm_pool_ssh)
endif()

gm_library(NAME gm_pool FOLDER features/pool
  SOURCES members.c rules.c ${sources}
  DEPENDS gm_base gm_trust gm_http_server gm_hub gm_tensors gm_backend gm_model gm_rules gm_message gm_wire gm_trainer gm_client gm_call
          gm_train gm_weights gm_buying gm_sweep gm_verify ${ssh})
