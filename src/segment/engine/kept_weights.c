#include "segment/engine/kept_weights.h"

void gm_kept_weights_init(struct gm_kept_weights *weights)
{
    *weights = (struct gm_kept_weights){.lock = PTHREAD_MUTEX_INITIALIZER};
}

static bool is_of(const struct gm_round_weights *kept, const struct gm_hash *recipe)
{
    return kept->copy != NULL && recipe != NULL && gm_hash_equal(&kept->recipe, recipe);
}

static void drop(struct gm_round_weights *kept)
{
    gm_state_copy_free(kept->copy);
    kept->copy = NULL;
}

/* Returns the job's latest weights from this round or an earlier one, or NULL. */
static struct gm_round_weights *latest(struct gm_kept_weights *weights,
                                       const struct gm_hash *recipe, uint32_t round)
{
    struct gm_round_weights *found = NULL;
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (is_of(kept, recipe) && kept->round <= round &&
            (found == NULL || kept->round > found->round))
            found = kept;
    }
    return found;
}

/* Returns the weights to evict first, or NULL. Sets `size_bytes` to the size of all that could be
   evicted. */
static struct gm_round_weights *cheapest(struct gm_kept_weights *weights,
                                         const struct gm_hash *spared, uint64_t *size_bytes)
{
    struct gm_round_weights *oldest = NULL, *second = NULL;
    *size_bytes = 0;
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (kept->copy == NULL || is_of(kept, spared))
            continue;
        *size_bytes += gm_state_copy_size_bytes(kept->copy);
        if (kept != latest(weights, &kept->recipe, UINT32_MAX))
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
    const struct gm_round_weights *kept = latest(weights, recipe, round);
    if (kept != NULL) {
        found = *kept;
        found.copy = gm_state_copy_ref(kept->copy);
    }
    (void)pthread_mutex_unlock(&weights->lock);
    return found;
}

/* Returns the entry that stays cached beside `add`, which is the job's newest other round. */
static const struct gm_round_weights *companion(struct gm_kept_weights *weights,
                                                const struct gm_round_weights *add, bool current)
{
    const struct gm_round_weights *newest = latest(weights, &add->recipe, UINT32_MAX);
    if (!current && newest != NULL && newest->round > add->round)
        return newest;
    return add->round == 0 ? NULL : latest(weights, &add->recipe, add->round - 1);
}

void gm_kept_weights_keep(struct gm_kept_weights *weights, struct gm_round_weights add,
                          bool current)
{
    struct gm_round_weights *place = NULL;
    uint64_t size_bytes;
    add.copy = gm_state_copy_ref(add.copy);
    (void)pthread_mutex_lock(&weights->lock);
    const struct gm_round_weights *stays = companion(weights, &add, current);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        struct gm_round_weights *kept = &weights->kept[i];
        if (is_of(kept, &add.recipe) && kept != stays)
            drop(kept);
        if (kept->copy == NULL)
            place = kept;
    }
    if (place == NULL)
        place = cheapest(weights, &add.recipe, &size_bytes);
    drop(place);
    *place = add;
    (void)pthread_mutex_unlock(&weights->lock);
}

void gm_kept_weights_touch(struct gm_kept_weights *weights, const struct gm_hash *recipe,
                           uint64_t now_ns)
{
    (void)pthread_mutex_lock(&weights->lock);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        if (is_of(&weights->kept[i], recipe))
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
    while ((kept = cheapest(weights, spared, &size_bytes)) != NULL && size_bytes > room_bytes)
        drop(kept);
    (void)pthread_mutex_unlock(&weights->lock);
    return size_bytes;
}

void gm_kept_weights_expire(struct gm_kept_weights *weights, uint64_t now_ns)
{
    (void)pthread_mutex_lock(&weights->lock);
    for (int i = 0; i < GM_KEPT_WEIGHTS_MAX; i++) {
        if (weights->kept[i].used_ns + GM_KEPT_WEIGHTS_S * UINT64_C(1000000000) < now_ns)
            drop(&weights->kept[i]);
    }
    (void)pthread_mutex_unlock(&weights->lock);
}
