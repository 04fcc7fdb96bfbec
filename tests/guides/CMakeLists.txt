# Each test follows one page of docs/guides/ (lib.sh).
gm_script_test(NAME guides_operate_a_broker SCRIPT operate-a-broker.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME guides_federated_learning SCRIPT federated-learning.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
gm_script_test(NAME guides_fine_tune SCRIPT fine-tune-a-model.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
gm_script_test(NAME guides_rent_out SCRIPT rent-out-a-gpu.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
gm_script_test(NAME guides_cluster SCRIPT run-on-a-cluster.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME guides_pool SCRIPT pool-your-labs-gpus.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
gm_script_test(NAME guides_many_gpus SCRIPT train-on-many-gpus.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME guides_whole_way SCRIPT fine-tune-the-whole-way.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
