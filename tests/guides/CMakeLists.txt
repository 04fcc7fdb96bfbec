# Each test follows one page of docs/guides/ (lib.sh).
function(guide_test name page)
  gm_script_test(NAME guides_${name} SCRIPT ${page}.sh ARGS $<TARGET_FILE:gradmill> LABELS docs/guides/${page}.md ${ARGN})
endfunction()

guide_test(operate_a_broker operate-a-broker all)
guide_test(federated_learning federated-learning ci)
gm_script_test(NAME guides_federated_images SCRIPT federated-images.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared>
               LABELS all peers docs/guides/federated-images.md)
guide_test(fine_tune fine-tune-a-model ci docs/guides/buy-training.md)
guide_test(classifier train-a-classifier ci_once)
guide_test(rent_out_whole rent-out-a-gpu all)
gm_script_test(NAME guides_rent_out SCRIPT rent-out-a-gpu.sh ARGS $<TARGET_FILE:gradmill> brief
               LABELS ci docs/guides/rent-out-a-gpu.md)
guide_test(price price-your-hardware ci_once)
guide_test(ssh train-over-ssh all)
guide_test(rent_cards rent-cards ci_once)
gm_script_test(NAME guides_elsewhere SCRIPT run-a-result-elsewhere.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared>
               LABELS all peers docs/guides/run-a-result-elsewhere.md)
gm_script_test(NAME guides_table_to_ollama SCRIPT from-a-table-to-ollama.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared>
               LABELS all peers docs/guides/from-a-table-to-ollama.md)
guide_test(lend_cluster lend-a-cluster all)
if(TARGET fake_cuda)
  gm_script_test(NAME guides_cluster SCRIPT run-on-a-cluster.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:fake_cuda>
                 LABELS all docs/guides/run-on-a-cluster.md)
endif()
guide_test(pool pool-your-labs-gpus ci)
guide_test(many_gpus train-on-many-gpus ci_once)
gm_script_test(NAME guides_whole_way SCRIPT fine-tune-the-whole-way.sh ARGS $<TARGET_FILE:gradmill>
               LABELS all docs/guides/fine-tune-a-model.md docs/guides/run-a-result-elsewhere.md)
