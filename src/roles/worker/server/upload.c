/* Results on their way to the broker. They are copied off the device first, if there is room, so
   that the next task need not wait for the line. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"

enum { NAP_MS = 10 };

/* Of host memory, whatever the device has. */
static const uint64_t copies_bytes_max = (uint64_t)1 << 30;

void gm_parcel_drop(struct gm_hand *hand)
{
    struct gm_parcel *parcel = &hand->parcel;
    for (size_t i = 0; parcel->tensors != NULL && i < parcel->tensor_count; i++)
        gm_mem_free(parcel->tensors[i].copy);
    gm_mem_free(parcel->tensors);
    gm_mem_free(parcel->blobs);
    gm_buf_fini(&parcel->answer);
    gm_state_copy_free(parcel->state);
    *parcel = (struct gm_parcel){.tensors = NULL};
    atomic_store(&hand->loaded, false);
}

/* ---- what is sent ---- */

/* Puts the outputs that are late, or those that are not, behind what is listed already. */
static void blobs_list(struct gm_parcel *parcel, struct gm_worker_outputs late, bool want_late)
{
    for (size_t i = 0; i < parcel->tensor_count; i++) {
        const struct gm_parcel_tensor *tensor = &parcel->tensors[i];
        if ((i >= late.first && i - late.first < late.count) == want_late)
            parcel->blobs[parcel->blob_count++] =
                (struct gm_blob_name){tensor->root, tensor->layout.blob_bytes};
    }
}

/* Nobody asks for what came of a chain of products: there the answer is all. */
static enum gm_status tensors_list(struct gm_parcel *parcel, const struct gm_slot *slot,
                                   struct gm_worker_outputs late, struct gm_error *err)
{
    const struct gm_task_result *result = &slot->result;
    const uint32_t count = slot->source.chain.size != 0 ? 0 : result->output_count;
    parcel->tensors = gm_mem_new(count, sizeof *parcel->tensors);
    parcel->blobs = gm_mem_new((size_t)count + 1, sizeof *parcel->blobs);
    if (parcel->tensors == NULL || parcel->blobs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_tensor_desc *desc = &result->outputs[i].desc;
        struct gm_parcel_tensor *tensor = &parcel->tensors[i];
        tensor->root = result->outputs[i].root;
        GM_TRY(gm_tensor_layout(desc, &tensor->layout, err));
    }
    parcel->tensor_count = count;
    blobs_list(parcel, late, false);
    if (parcel->blob_count < count)
        parcel->early_count = parcel->blob_count;
    blobs_list(parcel, late, true);
    return GM_OK;
}

enum gm_status gm_parcel_make(struct gm_hand *hand, struct gm_worker_outputs late,
                              struct gm_error *err)
{
    struct gm_slot *slot = hand->slot;
    struct gm_parcel *parcel = &hand->parcel;
    enum gm_status status = tensors_list(parcel, slot, late, err);
    if (status != GM_OK) {
        gm_parcel_drop(hand);
        return status;
    }
    parcel->altered = slot->lie == GM_LIE_DELIVERED;
    if (slot->answer.size_bytes > 0) {
        parcel->answer = slot->answer;
        parcel->answer_root = slot->answer_root;
        parcel->blobs[parcel->blob_count++] =
            (struct gm_blob_name){slot->answer_root, slot->answer.size_bytes};
        slot->answer = (struct gm_buf){.data = NULL};
    }
    return GM_OK;
}

enum gm_status gm_parcel_of_state(struct gm_hand *hand, struct gm_state_copy *state,
                                  struct gm_error *err)
{
    struct gm_parcel *parcel = &hand->parcel;
    const enum gm_lie lie = hand->slot->lie;
    if (state != NULL && lie != GM_LIE_WITHHOLD) {
        const uint32_t count = gm_state_copy_count(state);
        parcel->blobs = gm_mem_new(count, sizeof *parcel->blobs);
        if (parcel->blobs == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
        for (uint32_t i = 0; i < count; i++)
            parcel->blobs[i] = (struct gm_blob_name){gm_state_copy_roots(state)[i],
                                                     gm_state_copy_blob_bytes(state, i)};
        parcel->blob_count = count;
        parcel->state = gm_state_copy_ref(state);
        parcel->altered = lie == GM_LIE_STATE || lie == GM_LIE_DELIVERED;
    }
    atomic_store(&hand->loaded, true);
    return GM_OK;
}

/* ---- off the device ---- */

static bool has_room(const struct gm_slot *slot, const struct gm_parcel *parcel)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < parcel->tensor_count; i++)
        bytes += parcel->tensors[i].layout.data_bytes;
    return bytes <= copies_bytes_max && slot->need_bytes <= slot->device.memory_bytes &&
           bytes <= slot->device.memory_bytes - slot->need_bytes;
}

static bool tensors_copy(struct gm_slot *slot, struct gm_parcel *parcel)
{
    for (size_t i = 0; i < parcel->tensor_count; i++) {
        struct gm_parcel_tensor *tensor = &parcel->tensors[i];
        tensor->copy = gm_mem_new(tensor->layout.data_bytes, 1);
        if (tensor->copy == NULL ||
            gm_executor_get(slot->executor, &tensor->root, &slot->result.outputs[i].desc,
                            tensor->copy, NULL) != GM_OK)
            return false;
    }
    return true;
}

bool gm_parcel_copy(struct gm_hand *hand, bool forced)
{
    struct gm_parcel *parcel = &hand->parcel;
    if (atomic_load(&hand->loaded)) /* An upload that was begun again had just copied it. */
        return true;
    if (!forced && !has_room(hand->slot, parcel))
        return false;
    if (tensors_copy(hand->slot, parcel)) {
        atomic_store(&hand->loaded, true);
        return true;
    }
    for (size_t i = 0; i < parcel->tensor_count; i++) {
        gm_mem_free(parcel->tensors[i].copy);
        parcel->tensors[i].copy = NULL;
    }
    return false;
}

/* ---- to the broker ---- */

static enum gm_status tensor_read(const struct gm_hand *hand, const struct gm_hash *root,
                                  uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                  struct gm_error *err)
{
    const struct gm_parcel *parcel = &hand->parcel;
    for (uint32_t i = 0; parcel->state != NULL && i < parcel->blob_count; i++) {
        if (!gm_hash_equal(&parcel->blobs[i].root, root))
            continue;
        gm_state_copy_read(parcel->state, i, offset_bytes, out, size_bytes);
        return GM_OK;
    }
    for (size_t i = 0; i < parcel->tensor_count; i++) {
        const struct gm_parcel_tensor *tensor = &parcel->tensors[i];
        if (tensor->copy == NULL || !gm_hash_equal(&tensor->root, root))
            continue;
        gm_tile_pack(&tensor->layout, tensor->copy, offset_bytes, out, size_bytes);
        return GM_OK;
    }
    return gm_executor_read_part(hand->slot->executor, root, offset_bytes, out, size_bytes, err);
}

static enum gm_status parcel_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_hand *hand = ctx;
    const struct gm_parcel *parcel = &hand->parcel;
    if (parcel->answer.size_bytes == 0 || !gm_hash_equal(&parcel->answer_root, root)) {
        GM_TRY(tensor_read(hand, root, offset_bytes, out, size_bytes, err));
        if (parcel->altered && size_bytes > 0)
            *(uint8_t *)out ^= 1;
        return GM_OK;
    }
    if (offset_bytes > parcel->answer.size_bytes ||
        size_bytes > parcel->answer.size_bytes - offset_bytes)
        return gm_error_set(err, GM_INVALID, "a range beyond the answer's end");
    memcpy(out, parcel->answer.data + offset_bytes, size_bytes);
    return GM_OK;
}

/* It is of use to others only: whatever comes of it, the upload goes on. */
static void early_tell(const struct gm_hand *hand, const uint8_t *lease)
{
    struct gm_message message = {.type = GM_MESSAGE_EARLY};
    struct gm_reply reply;
    memcpy(message.early.lease, lease, GM_ID_BYTES);
    if (gm_transfer_ask(&hand->transfer, GM_PORT_CONTROL, &message, GM_MESSAGE_OK, &reply, NULL) ==
        GM_OK)
        gm_reply_fini(&reply);
}

static enum gm_status blobs_send(struct gm_hand *hand, const uint8_t *lease, struct gm_error *err)
{
    const struct gm_parcel *parcel = &hand->parcel;
    const struct gm_blob_source source = {hand, parcel_read};
    const size_t early = parcel->early_count;
    if (early > 0) {
        GM_TRY(gm_transfer_put(&hand->transfer, lease, parcel->blobs, early, &source, err));
        early_tell(hand, lease);
    }
    GM_TRY(gm_transfer_put(&hand->transfer, lease, parcel->blobs + early,
                           parcel->blob_count - early, &source, err));
    uint64_t bytes = 0;
    for (size_t i = 0; i < parcel->blob_count; i++)
        bytes += parcel->blobs[i].size_bytes;
    gm_hand_sent(hand, bytes - parcel->answer.size_bytes, parcel->answer.size_bytes);
    return GM_OK;
}

/* The broker measures how fast the line is by how long an upload takes: they go one by one. */
enum gm_status gm_parcel_send(struct gm_hand *hand, const uint8_t *lease, struct gm_error *err)
{
    struct gm_slot *slot = hand->slot;
    if (hand->parcel.blob_count == 0)
        return GM_OK;
    while (atomic_exchange(&slot->sending, true)) {
        if (atomic_load(&hand->stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(NAP_MS);
    }
    enum gm_status status = blobs_send(hand, lease, err);
    atomic_store(&slot->sending, false);
    return status;
}
