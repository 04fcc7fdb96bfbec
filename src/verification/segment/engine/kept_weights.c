#include "verification/segment/engine/kept_weights.h"

void gm_kept_weights_init(struct gm_kept_weights *weights)
{
    *weights = (struct gm_kept_weights){.lock = PTHREAD_MUTEX_INITIALIZER};
}

static bool belongs_to_job(const struct gm_round_weights *kept, const struct gm_hash *recipe)
{
    return kept->copy != NULL && recipe != NULL && gm_hash_equal(&kept->recipe, recipe);
}

static void entry_free(struct gm_round_weights *kept)
{
    gm_state_copy_free(kept->copy);
    kept->copy = NULL;
}

/* Returns the job's latest weights from this round or an earlier one, or NULL. */
static struct gm_round_weights *latest_entry_find(struct gm_kept_weights *weights,
                                                  const struct gm_hash *recipe, uint32_t round)
{
    struct gm_round_weights *found = NULL;
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (belongs_to_job(kept, recipe) && kept->round <= round &&
            (found == NULL || kept->round > found->round))
            found = kept;
    }
    return found;
}

/* Returns the weights to evict first, or NULL. Sets `size_bytes` to the size of all that could be
   evicted. */
static struct gm_round_weights *eviction_candidate(struct gm_kept_weights *weights,
                                                   const struct gm_hash *spared,
                                                   uint64_t *size_bytes)
{
    struct gm_round_weights *oldest = NULL, *second = NULL;
    *size_bytes = 0;
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (kept->copy == NULL || belongs_to_job(kept, spared))
            continue;
        *size_bytes += gm_state_copy_size_bytes(kept->copy);
        if (kept != latest_entry_find(weights, &kept->recipe, UINT32_MAX))
            second = kept;
        if (oldest == NULL || kept->used_ns < oldest->used_ns)
            oldest = kept;
    }
    return second != NULL ? second : oldest;
}

struct gm_round_weights gm_kept_weights_find(struct gm_kept_weights *weights,
                                             const struct gm_hash *recipe, uint32_t round)
{
    struct gm_round_weights found = {.copy = NULL};
    (void)pthread_mutex_lock(&weights->lock);
    const struct gm_round_weights *kept = latest_entry_find(weights, recipe, round);
    if (kept != NULL) {
        found = *kept;
        found.copy = gm_state_copy_ref(kept->copy);
    }
    (void)pthread_mutex_unlock(&weights->lock);
    return found;
}

/* Returns the entry that stays cached beside `add`, which is the job's newest other round. */
static const struct gm_round_weights *other_round_to_keep(struct gm_kept_weights *weights,
                                                          const struct gm_round_weights *add,
                                                          bool current)
{
    const struct gm_round_weights *newest = latest_entry_find(weights, &add->recipe, UINT32_MAX);
    if (!current && newest != NULL && newest->round > add->round)
        return newest;
    return add->round == 0 ? NULL : latest_entry_find(weights, &add->recipe, add->round - 1);
}

void gm_kept_weights_add(struct gm_kept_weights *weights, struct gm_round_weights add, bool current)
{
    struct gm_round_weights *place = NULL;
    uint64_t size_bytes;
    add.copy = gm_state_copy_ref(add.copy);
    (void)pthread_mutex_lock(&weights->lock);
    const struct gm_round_weights *stays = other_round_to_keep(weights, &add, current);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (belongs_to_job(kept, &add.recipe) && kept != stays)
            entry_free(kept);
        if (kept->copy == NULL)
            place = kept;
    }
    if (place == NULL)
        place = eviction_candidate(weights, &add.recipe, &size_bytes);
    entry_free(place);
    *place = add;
    (void)pthread_mutex_unlock(&weights->lock);
}

void gm_kept_weights_touch(struct gm_kept_weights *weights, const struct gm_hash *recipe,
                           uint64_t now_ns)
{
    (void)pthread_mutex_lock(&weights->lock);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        if (belongs_to_job(&weights->kept[i], recipe))
            weights->kept[i].used_ns = now_ns;
    }
    (void)pthread_mutex_unlock(&weights->lock);
}

uint64_t gm_kept_weights_trim(struct gm_kept_weights *weights, const struct gm_hash *spared,
                              uint64_t room_bytes)
{
    struct gm_round_weights *kept;
    uint64_t size_bytes;
    (void)pthread_mutex_lock(&weights->lock);
    while ((kept = eviction_candidate(weights, spared, &size_bytes)) != NULL &&
           size_bytes > room_bytes)
        entry_free(kept);
    (void)pthread_mutex_unlock(&weights->lock);
    return size_bytes;
}

void gm_kept_weights_expire(struct gm_kept_weights *weights, uint64_t now_ns)
{
    (void)pthread_mutex_lock(&weights->lock);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        if (weights->kept[i].used_ns + GM_KEPT_WEIGHTS_S * UINT64_C(1000000000) < now_ns)
            entry_free(&weights->kept[i]);
    }
    (void)pthread_mutex_unlock(&weights->lock);
}
