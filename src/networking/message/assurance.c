#include "networking/message/assurance.h"

#include "foundations/base/text.h"

static const char *step_or_round_word(const struct gm_assurance *known)
{
    return known->rounds ? "round" : "step";
}

/* Appends a sentence with "all 8 steps" or "3 of 8 steps" between `before` and `after`, or nothing
   if `count` is 0. */
static void step_count_sentence_add(const struct gm_assurance *known, const char *before,
                                    uint64_t count, const char *after, char *out)
{
    if (count == 0)
        return;
    if (count < known->stored)
        gm_text_append(out, GM_ASSURANCE_CHARS, "%s %llu of %llu %ss%s.\n", before,
                       (unsigned long long)count, (unsigned long long)known->stored,
                       step_or_round_word(known), after);
    else if (count == 1)
        gm_text_append(out, GM_ASSURANCE_CHARS, "%s the only %s%s.\n", before,
                       step_or_round_word(known), after);
    else
        gm_text_append(out, GM_ASSURANCE_CHARS, "%s all %llu %ss%s.\n", before,
                       (unsigned long long)count, step_or_round_word(known), after);
}

static void unconfirmed_steps_describe(const struct gm_assurance *known, char *out)
{
    if (known->withheld > 0)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "The last %llu %s%s withheld, for lack of a second key's confirmation.\n",
                       (unsigned long long)known->withheld, step_or_round_word(known),
                       known->withheld == 1 ? " is" : "s are");
    if (known->single == 0 || (known->withheld > 0 && known->moved == 0))
        return;
    step_count_sentence_add(known, "Only one untrusted key signed", known->single,
                            known->rounds ? ", in at least one replica" : "", out);
    if (known->fed)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "The tokens of those steps were not checked: only a second key finds tokens "
                       "from another model.\n");
    if (known->moved > 0)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "That counts the first %llu, which came with a moved state, whoever computed them.\n",
            (unsigned long long)known->moved);
    gm_text_append(out, GM_ASSURANCE_CHARS, "%s, and an audit would rarely find that.\n",
                   known->rounds ? "Such a key can steer the weights with a forged update"
                                 : "One such step can install any weights");
    if (!known->twins)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "The job was submitted with spot checks in place of twins.\n");
}

static void second_key_describe(const struct gm_assurance *known, char *out)
{
    if (known->second == GM_SECOND_NAMED)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "Second runs go to a key that the buyer named, or to a trusted worker.\n");
    else if (known->second != GM_SECOND_NONE && known->single == known->stored)
        gm_text_append(out, GM_ASSURANCE_CHARS, "No second key has confirmed any result.\n");
    else if (known->second == GM_SECOND_WEIGHTED)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "The second key was drawn by verified work; only with that key could anybody forge "
            "what it confirmed.\n"
            "A trusted worker may stand in for it, and such runs count as replays.\n");
    else if (known->second == GM_SECOND_EVEN)
        gm_text_append(
            out, GM_ASSURANCE_CHARS,
            "The second key was drawn evenly, among keys that were idle or had no verified work.\n"
            "One host may hold both keys, and could then forge any step.\n");
}

static double ppm_to_percent(uint64_t ppm)
{
    return (double)ppm / 1e4;
}

void gm_unreached_text_append(const struct gm_unreached *unreached,
                              char out[static GM_ASSURANCE_CHARS])
{
    if (!unreached->known)
        return;
    const bool seen = unreached->ppm >= GM_UNREACHED_RESOLUTION_PPM;
    gm_text_append(out, GM_ASSURANCE_CHARS,
                   "%s %.1f %% of the work is beyond the reach of audits.\n",
                   seen ? "About" : "Less than",
                   ppm_to_percent(seen ? unreached->ppm : GM_UNREACHED_RESOLUTION_PPM));
    if (unreached->replay_ppm > 0)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "To make up for that, %.1f %% of the results are drawn for a replay.\n"
                       "If the job has a price, their pay waits for it.\n",
                       ppm_to_percent(unreached->replay_ppm));
}

/* The least verified steps are reported first. */
void gm_assurance_text_append(const struct gm_assurance *known, char out[static GM_ASSURANCE_CHARS])
{
    if (known->stored == 0)
        gm_text_append(out, GM_ASSURANCE_CHARS, "No %s is stored yet.\n",
                       step_or_round_word(known));
    step_count_sentence_add(known, "A ban or a contradiction has put", known->doubtful, " in doubt",
                            out);
    unconfirmed_steps_describe(known, out);
    step_count_sentence_add(known, "An earlier release kept no record of who checked",
                            known->unrecorded, ", so a ban of that key goes unnoticed", out);
    step_count_sentence_add(known, "A vouched key alone signed some result of", known->vouched, "",
                            out);
    step_count_sentence_add(known, "Two keys signed the same result for", known->confirmed, "",
                            out);
    step_count_sentence_add(known, "Trusted workers computed or repeated", known->trusted, "", out);
    if (known->ahead > 0)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "Nothing is claimed of %llu later step%s, whose weights have not arrived.\n",
                       (unsigned long long)known->ahead, gm_text_s(known->ahead));
    second_key_describe(known, out);
    gm_unreached_text_append(&known->unreached, out);
    if (known->disputes > 0)
        gm_text_append(out, GM_ASSURANCE_CHARS,
                       "%llu dispute%s open, and the weights depend on %llu disputed %s%s.\n",
                       (unsigned long long)known->disputes, known->disputes == 1 ? " is" : "s are",
                       (unsigned long long)known->disputed, step_or_round_word(known),
                       gm_text_s(known->disputed));
}
