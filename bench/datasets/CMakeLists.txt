gm_program(NAME bench_dataset_alarms SOURCES alarms.c DEPENDS gm_data)
