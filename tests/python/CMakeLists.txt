gm_script_test(NAME python_package SCRIPT run.sh LABELS ci docs
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/package)
gm_script_test(NAME python_server SCRIPT run.sh LABELS ci
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/server)
gm_script_test(NAME python_clients SCRIPT clients.sh LABELS all docs/reference/openai-api.md
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared>)
gm_script_test(NAME python_solana SCRIPT run.sh LABELS ci_once
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/solana -k "not killed")
gm_script_test(NAME python_solana_killed SCRIPT run.sh LABELS all
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/solana -k killed)
foreach(part rules models export checkpoints sites recipes random_models training)
  gm_script_test(NAME python_exported_${part} SCRIPT exported.sh LABELS all
                 ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/exported/test_${part}.py)
endforeach()
gm_script_test(NAME python_exported_guide SCRIPT exported.sh
               LABELS all docs/guides/train-your-own-model.md docs/reference/pytorch.md
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> tests/python/exported/test_guide.py)
