pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
gm_library(NAME gm_data FOLDER data
  SOURCES blob_pack.c blob_pack_put.c blob_partial.c blob_put.c blob_read.c blob_rescan.c blob_room.c
          blob_store.c blob_sync.c blob_table.c dataset.c
          files.c import_arrays.c import_text.c import_tokens.c json_records.c npy.c packing.c slice.c split.c
          text_file.c text_record.c text_rows.c
          csv.c csv_records.c gzip.c held_out.c records.c text_spans.c
          text_record_format.c text_record_ids.c text_record_messages.c text_record_arrow.c
          text_record_fields.c text_record_notes.c text_record_site.c text_record_values.c
  DEPENDS gm_base gm_trust gm_core gm_kernels gm_text
  PRIVATE PkgConfig::ZLIB)
