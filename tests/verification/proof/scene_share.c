#include "scene.h"

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "verification/proof/audit/audit_group.h"
#include "verification/proof/audit/audit_piece.h"

enum { STRIPS = 512 }; /* numbers of strips and of lone elements */

struct scene_truth {
    struct gm_audit_view view;
    struct gm_audit_needs needs; /* everything the worker holds, as if it were all opened */
    struct gm_audit_known known;
    struct gm_audit_ground ground;
    uint64_t *first; /* by value: its first chunk among all */
    char *found;     /* by chunk and strip: right, wrong, or not looked at */
};

static void must(enum gm_status status, const struct gm_error *err)
{
    cr_assert_eq(status, GM_OK, "%s", err->text);
}

static void all_open(const struct scene *scene, struct scene_truth *truth)
{
    struct gm_error err = {.text = ""};
    uint64_t chunks = 0;
    for (uint32_t r = 0; r < scene->record_count; r++) {
        gm_value value = scene->records[r];
        struct gm_tile_layout layout = gm_tensor_layout_of(&scene->program->values[value]);
        must(gm_audit_needs_add(&truth->needs, &truth->view, 0, value, 0, layout.tile_count, &err),
             &err);
        uint8_t *blob = gm_mem_new(1, layout.blob_bytes);
        gm_tile_pack(&layout, scene->values[r], 0, blob, layout.blob_bytes);
        truth->needs.needs[r].data = (struct gm_bytes){blob, layout.blob_bytes};
        truth->first[value] = chunks;
        chunks += layout.tile_count;
    }
    truth->found = gm_mem_new(chunks, STRIPS);
}

struct scene_truth *scene_truth_new(const struct scene *scene)
{
    struct scene_truth *truth = gm_mem_new(1, sizeof *truth);
    struct gm_error err = {.text = ""};
    must(gm_audit_view_init(&truth->view, scene->program, &err), &err);
    truth->first = gm_mem_new(scene->program->value_count, sizeof *truth->first);
    truth->known = scene_known(scene);
    all_open(scene, truth);
    truth->ground = (struct gm_audit_ground){
        .view = &truth->view, .task = &scene->task, .needs = &truth->needs, .known = &truth->known};
    return truth;
}

void scene_truth_free(struct scene_truth *truth)
{
    for (uint32_t i = 0; i < truth->needs.count; i++)
        gm_mem_free((void *)truth->needs.needs[i].data.data);
    gm_audit_needs_fini(&truth->needs);
    gm_audit_view_fini(&truth->view);
    gm_mem_free(truth->first);
    gm_mem_free(truth->found);
    gm_mem_free(truth);
}

bool scene_is_wrong(struct scene_truth *truth, const struct gm_audit_tile *tile)
{
    struct gm_audit_finding finding = {.kind = GM_FRAUD_NONE};
    struct gm_error err = {.text = ""};
    gm_value value = truth->view.program->nodes[tile->node].output_first + tile->output;
    char *found = &truth->found[(truth->first[value] + tile->chunk) * STRIPS + tile->strip];
    if (*found == 0) {
        must(gm_audit_tile_check(&truth->ground, tile, &finding, &err), &err);
        *found = finding.kind == GM_FRAUD_NONE ? 'r' : 'w';
    }
    return *found == 'w';
}

static double group_wrong_share(struct scene_truth *truth, const struct gm_audit_group *group)
{
    double wrong = 0;
    for (uint64_t at = 0; at < group->chunk_count; at++) {
        struct gm_audit_tile tile = {.node = group->node};
        gm_audit_group_chunk(&truth->view, group, at, &tile.output, &tile.chunk);
        gm_value value = truth->view.program->nodes[tile.node].output_first + tile.output;
        uint32_t strips = gm_cone_strips(truth->view.program, value, tile.chunk);
        for (tile.strip = 0; tile.strip < strips; tile.strip++)
            wrong += scene_is_wrong(truth, &tile) ? 1.0 / strips : 0.0;
    }
    return wrong / (double)group->chunk_count;
}

double scene_wrong_share(struct scene_truth *truth)
{
    struct gm_audit_groups groups;
    struct gm_error err = {.text = ""};
    double share = 0;
    must(gm_audit_groups_init(&groups, &truth->view, &err), &err);
    const double all = (double)groups.groups[groups.count - 1].weight_end;
    for (uint32_t g = 0; g < groups.count; g++)
        share +=
            (double)groups.groups[g].weight / all * group_wrong_share(truth, &groups.groups[g]);
    gm_audit_groups_fini(&groups);
    return share;
}
