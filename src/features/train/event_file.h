/* Writes scalars for TensorBoard to FOLDER/runs/events.out.tfevents.*, as TFRecords of Event
   messages. Each run writes a file of its own, since readers do not expect a file to change. */
#ifndef GM_TRAIN_EVENT_FILE_H
#define GM_TRAIN_EVENT_FILE_H

#include <stdint.h>

#include "foundations/base/os/file.h"

/* Opens a new event file for a run that starts after `step` steps. TensorBoard then discards what
   earlier runs logged for later steps. Returns NULL if the file cannot be written. */
struct gm_file *gm_event_file_open(const char *folder, uint32_t step);
/* Logs one scalar. It does nothing if `file` is NULL or the value is not finite. */
void gm_event_file_add(struct gm_file *file, uint32_t step, const char *tag, float value);

#endif
