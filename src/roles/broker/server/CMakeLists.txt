gm_library(NAME gm_broker_server FOLDER roles/broker/server
  SOURCES checker.c checker_segment.c clock_thread.c open.c outage.c pages.c queue.c runner.c status_reads.c
          backup/backup.c backup/check.c backup/dry_run.c backup/file_names.c backup/link_tree.c
          backup/pool_files.c backup/snapshot.c
          blobs/arrivals.c blobs/base_thread.c blobs/blob_port.c blobs/held_blobs.c blobs/possession.c blobs/s3_fraud.c
          blobs/rescan_thread.c blobs/s3_mirror.c blobs/sync_thread.c blobs/uploaders.c
          store/fork.c store/journal.c store/ledger_compare.c store/ledger_copy.c
          store/ledger_mail.c store/ledger_query.c store/ledger_mirror.c
          store/load.c store/partition_mail.c store/pq.c store/requests.c store/store_mem.c store/store_move.c
          store/store_postgres.c store/store_sqlite.c
  DEPENDS gm_base gm_trust gm_tlog gm_s3 gm_data gm_derive gm_proof gm_http_server gm_wire gm_broker
  PRIVATE PkgConfig::SQLITE)
