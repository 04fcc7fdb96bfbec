#include "features/verify/job_checks.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/client/assurance.h"
#include "verification/proof/confidence.h"

/* Prints the 95 % confidence bound on the share of wrong results that follows from the broker's
   counts, if those are true. */
static void confidence_bound_print(FILE *out, const char *share, double below, const char *draws,
                                   uint64_t right, uint64_t wrong)
{
    if (below >= 1.0)
        (void)fprintf(out, "%-11s no bound:", share);
    else
        (void)fprintf(out, "%-11s below %.3g %% with 95 %% confidence:", share, 100 * below);
    (void)fprintf(out, " %llu random %s passed, %llu failed\n", (unsigned long long)right, draws,
                  (unsigned long long)wrong);
}

static void local_replay_print(FILE *out, const struct gm_redo *redo)
{
    const char *unit = redo->rounds ? "round" : "step";
    const uint32_t number = redo->step + redo->rounds; /* DiLoCo's rounds are shown from 1. */
    (void)fprintf(out,
                  "yours       %llu of the %llu %s of %s %u%s were recomputed "
                  "here: %llu right, %llu wrong, %llu missing\n",
                  (unsigned long long)redo->drawn, (unsigned long long)redo->kept,
                  redo->rounds ? "replicas" : "results", unit, number,
                  redo->rounds ? "" : " (counted from 0)", (unsigned long long)redo->right,
                  (unsigned long long)(redo->drawn - redo->right - redo->gone),
                  (unsigned long long)redo->gone);
    if (redo->right != redo->drawn)
        gm_plain_print(out, "WRONG       %s\n", redo->wrong);
    else if (redo->weights == GM_REDO_OTHERS)
        (void)fprintf(out,
                      "WRONG       %s %u, recomputed in full, does not give the job's weights\n",
                      unit, number);
    else if (redo->weights == GM_REDO_TIED)
        (void)fprintf(out, "weights     %s %u, recomputed in full, gives the job's weights\n", unit,
                      number);
    else
        (void)fprintf(out, "weights     not compared: that needs --replay %u and a finished job\n",
                      redo->shard_count);
    (void)fprintf(out,
                  "unchecked   all other %ss: a broker that colludes with its workers knows "
                  "which %s it will show\n",
                  unit, unit);
}

double gm_job_wrong_work_below(const struct gm_job_checks *checks)
{
    const struct gm_msg_job_audit *audit = &checks->audit;
    const double unreached = fmin(1, (double)checks->view.unreached.ppm / GM_PPM);
    const double seen =
        gm_confidence_share(audit->sampled_wrong, audit->sampled + audit->sampled_wrong);
    return seen + unreached * (1 - seen);
}

double gm_job_forgery_chance(const struct gm_msg_job_audit *audit, double seen)
{
    const double replayed = fmin(1, (double)audit->segment_replayed / (double)audit->segment_steps);
    return replayed + (1 - replayed) * fmin(1, (double)audit->segment_audit_ppm / GM_PPM) * seen;
}

/* Returns the chance of detection in percent. It is capped at 99.9 unless it is certain, so that
   rounding cannot print 100 %. */
static double detection_chance_percent(const struct gm_msg_job_audit *audit, double seen)
{
    const double chance = gm_job_forgery_chance(audit, seen);
    return chance >= 1 ? 100 : fmin(99.9, 100 * chance);
}

static void forgery_chances_print(FILE *out, const struct gm_msg_job_audit *audit,
                                  const struct gm_job_view *view)
{
    const bool others = view->single_steps != 0;
    if (audit->segment_replayed >= audit->segment_steps) {
        (void)fprintf(out,
                      "sabotage    all of these steps were replayed: a forged one is found, unless "
                      "the two keys collude\n%s",
                      others
                          ? "            the first line also counts steps that are in dispute, or "
                            "whose replay is not on record\n"
                          : "");
        return;
    }
    (void)fprintf(
        out,
        "sabotage    the chance that one forged step is found is at least\n"
        "            %.3g %% for a subtle forgery%s\n"
        "            %.3g %% if that step's whole new state is wrong\n"
        "            nothing is claimed of steps that were neither audited nor replayed\n",
        detection_chance_percent(audit, 0),
        audit->segment_replayed > 0 ? ", unless the two keys collude"
                                    : ", since no second key has replayed a step",
        detection_chance_percent(audit, 1));
}

/* Returns the job's finished steps. Under DiLoCo, these are the inner steps of all replicas. */
static uint64_t steps_done(const struct gm_job_view *view)
{
    const uint64_t steps = view->step * view->inner_steps;
    if (view->replicas == 0)
        return view->step;
    return view->replicas * (steps < view->inner_step_count ? steps : view->inner_step_count);
}

static void segments_print(FILE *out, const struct gm_job_view *view,
                           const struct gm_msg_job_audit *audit)
{
    (void)fprintf(
        out,
        "segments    %llu %sstep%s by untrusted workers: %llu audited, %llu replayed under "
        "a second key, %llu drawn but not replayed\n",
        (unsigned long long)audit->segment_steps, view->replicas != 0 ? "inner " : "",
        gm_text_s(audit->segment_steps), (unsigned long long)audit->segment_audits,
        (unsigned long long)audit->segment_replayed, (unsigned long long)audit->segment_unreplayed);
    if (audit->segment_steps < steps_done(view))
        (void)fprintf(out,
                      "            this leaves out the job's other steps: see \"keys\" above\n");
    if (audit->segment_steps < steps_done(view) && view->moved_steps > 0)
        (void)fprintf(
            out, "            steps that came with the state of a moved job are not covered\n");
    forgery_chances_print(out, audit, view);
    if (view->replicas != 0)
        (void)fprintf(out,
                      "rounds      trusted workers took the outer steps, in which no replica's "
                      "update counts with more than the median norm\n");
}

/* Returns the explanation for a job of which the broker has counted no checks. */
static const char *no_checks_text(const struct gm_job_view *view)
{
    if (strcmp(view->profile, gm_profile_name(GM_PROFILE_FAST)) == 0 ||
        strcmp(view->profile, gm_profile_name(GM_PROFILE_PRIVATE)) == 0)
        return "none: gradients cannot be checked under this job's profile";
    if (view->trusted_steps > 0 && view->trusted_steps + view->moved_steps == view->step)
        return "none were needed: trusted workers ran all of its steps at this broker";
    return "none to report: the broker has counted no result or segment of an untrusted key";
}

static void shards_print(FILE *out, const struct gm_msg_job_audit *audit)
{
    (void)fprintf(out, "tasks       %llu result%s by untrusted workers, %llu accepted\n",
                  (unsigned long long)audit->results, gm_text_s(audit->results),
                  (unsigned long long)audit->accepted);
    (void)fprintf(out,
                  "audits      %llu passed, of which %llu covered every operation; %llu tile%s "
                  "recomputed\n",
                  (unsigned long long)audit->audits, (unsigned long long)audit->full_sets,
                  (unsigned long long)audit->tiles, gm_text_s(audit->tiles));
    (void)fprintf(out, "replays     %llu result%s recomputed by trusted workers\n",
                  (unsigned long long)audit->replays, gm_text_s(audit->replays));
    (void)fprintf(out, "second runs %llu result%s recomputed by a second key\n",
                  (unsigned long long)audit->replicas, gm_text_s(audit->replicas));
}

static void checks_print(FILE *out, const struct gm_job_checks *checks)
{
    const struct gm_msg_job_audit *audit = &checks->audit;
    const bool segments = audit->segment_steps > 0;
    const bool shards = audit->results > 0 || audit->accepted > 0 || audit->replays > 0;
    char assurance[GM_ASSURANCE_CHARS];
    gm_assurance_print(out, "keys        ", gm_assurance_text(&checks->view, assurance));
    gm_plain_print(out, "job         %s, %s, %s %llu of %llu\n", checks->view.name,
                   gm_job_state_name(checks->view.state), gm_job_view_unit(&checks->view),
                   (unsigned long long)gm_job_view_trained_steps(&checks->view),
                   (unsigned long long)checks->view.step_count);
    if (segments)
        segments_print(out, &checks->view, audit);
    if (shards)
        shards_print(out, audit);
    if (!shards && !segments)
        (void)fprintf(out, "checks      %s\n", no_checks_text(&checks->view));
    if (shards || segments || audit->wrong > 0 || audit->silent > 0)
        (void)fprintf(out,
                      "failures    %llu result%s proven wrong; %llu audit%s that a worker did not "
                      "answer properly in time\n",
                      (unsigned long long)audit->wrong, gm_text_s(audit->wrong),
                      (unsigned long long)audit->silent, gm_text_s(audit->silent));
    if (audit->zero_audits > 0)
        (void)fprintf(out,
                      "zeros       %llu audit%s found mostly zeros, and asked for a replay; honest "
                      "work can cause that too\n",
                      (unsigned long long)audit->zero_audits, gm_text_s(audit->zero_audits));
    if (shards) {
        confidence_bound_print(
            out, "wrong tasks",
            gm_confidence_share(audit->drawn_wrong, audit->drawn + audit->drawn_wrong), "replays",
            audit->drawn, audit->drawn_wrong);
        confidence_bound_print(out, "wrong work", gm_job_wrong_work_below(checks), "tiles",
                               audit->sampled, audit->sampled_wrong);
        if (checks->view.unreached.ppm > 0)
            (void)fprintf(out,
                          "            this counts all work beyond the reach of audits as wrong\n");
    }
    if (shards && segments)
        (void)fprintf(out, "            these two bounds say nothing of the steps in segments\n");
    if ((shards || segments) && checks->view.doubtful_steps + checks->view.disputed_steps > 0)
        (void)fprintf(out, "            these figures do not cover doubtful or disputed steps\n");
    if (checks->view.doubtful_steps > 0)
        gm_plain_print(out, "DOUBTFUL    %s\n", checks->view.text);
    else if (checks->view.disputes > 0)
        gm_plain_print(out, "DISPUTED    %s\n", checks->view.text);
    if (checks->asked)
        local_replay_print(out, &checks->redo);
}

json_t *gm_job_checks_text(const struct gm_job_checks *checks)
{
    struct gm_memory_stream memory;
    FILE *out = gm_memory_stream_open(&memory);
    if (out == NULL)
        return NULL;
    checks_print(out, checks);
    const bool whole = ferror(out) == 0;
    char *bytes = gm_memory_stream_close(&memory);
    json_t *text = bytes != NULL && whole ? gm_json_text(bytes, memory.size_bytes) : NULL;
    gm_mem_free(bytes);
    return text;
}
