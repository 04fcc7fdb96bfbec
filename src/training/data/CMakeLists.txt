gm_library(NAME gm_data FOLDER training/data
  SOURCES batch_tasks.c batching.c
    csv.c csv_records.c dataset.c documents.c files.c gzip.c held_out.c import_arrays.c import_text.c import_tokens.c
    json_records.c npy.c packing.c prefixes.c record_survey.c records.c repeats.c slice.c split.c split_survey.c trading.c
    survey/card.c survey/front_matter.c survey/split_choice.c
    blob/blob_folder.c blob/blob_pack.c blob/blob_pack_put.c blob/blob_partial.c blob/blob_put.c blob/blob_read.c blob/blob_rescan.c
    blob/blob_room.c blob/blob_store.c blob/blob_sync.c blob/blob_table.c
    text/text_file.c text/text_prompting.c text/text_queue.c text/text_record.c text/text_record_arrow.c text/text_record_fields.c text/text_record_format.c
    text/text_record_ids.c text/text_record_messages.c text/text_record_notes.c text/text_record_site.c
    text/text_record_columns.c text/text_record_prompt.c text/text_record_templates.c text/text_record_values.c text/text_rows.c text/text_spans.c
  DEPENDS gm_base gm_trust gm_tensors gm_kernels gm_text
  PRIVATE PkgConfig::YAML PkgConfig::ZLIB)
