#include "features/eval/labels.h"

#include <string.h>

#include "foundations/text/chat_json.h"

enum { LABELS_MAX = 4096, LABEL_BYTES_MAX = 100, CONFUSED = 5 };
/* The references count as labels only if at most this share of records have a unique one. */
enum { SINGLES_PERCENT_MAX = 10 };

/* This key counts the answers that were cut off, lack the pattern, or are too long for a label. */
static const char no_label[] = "\n";

static bool may_be_label(const json_t *value)
{
    const char *text = json_string_value(value);
    return text != NULL && json_string_length(value) <= LABEL_BYTES_MAX &&
           strcspn(text, "\n") == json_string_length(value);
}

void gm_labels_fini(struct gm_labels *labels)
{
    json_decref(labels->tables[0]);
    json_decref(labels->tables[1]);
    labels->tables[0] = labels->tables[1] = NULL;
}

enum gm_status gm_labels_add(struct gm_labels *labels, const json_t *reference,
                             const json_t *const answers[static 2], struct gm_error *err)
{
    const char *label = json_string_value(reference);
    labels->ruled_out |=
        !may_be_label(reference) || json_object_size(labels->tables[0]) > LABELS_MAX;
    if (labels->ruled_out) {
        gm_labels_fini(labels);
        return GM_OK;
    }
    for (int i = 0; i < 2 && answers[i] != NULL; i++) {
        if (labels->tables[i] == NULL)
            labels->tables[i] = json_object();
        if (json_object_get(labels->tables[i], label) == NULL)
            (void)json_object_set_new(labels->tables[i], label, json_object());
        GM_TRY(gm_json_counter_increment(
            json_object_get(labels->tables[i], label),
            may_be_label(answers[i]) ? json_string_value(answers[i]) : no_label, err));
    }
    return GM_OK;
}

/* ---- metrics ---- */

static json_int_t row_total(json_t *row)
{
    const char *answer;
    json_t *count;
    json_int_t total = 0;
    json_object_foreach(row, answer, count) total += json_integer_value(count);
    return total;
}

/* Returns the number of records, or 0 if their reference answers do not look like class labels. */
static json_int_t labelled_count(json_t *table)
{
    const char *label;
    json_t *row;
    json_int_t records = 0, singles = 0;
    json_object_foreach(table, label, row)
    {
        records += row_total(row);
        singles += row_total(row) == 1;
    }
    return json_object_size(table) >= 2 && 100 * singles <= SINGLES_PERCENT_MAX * records ? records
                                                                                          : 0;
}

static double macro_f1(json_t *table)
{
    const char *label, *other;
    json_t *row, *other_row;
    double sum = 0;
    json_object_foreach(table, label, row)
    {
        json_int_t predicted = 0;
        json_object_foreach(table, other, other_row) predicted +=
            json_integer_value(json_object_get(other_row, label));
        sum += 2 * (double)json_integer_value(json_object_get(row, label)) /
               (double)(row_total(row) + predicted);
    }
    return sum / (double)json_object_size(table);
}

/* Inserts into the list of the most frequent confusions, which is sorted by descending count. */
static int confusion_insert(json_t *list, const char *label, const char *answer, json_int_t count)
{
    size_t at = json_array_size(list);
    while (at > 0 &&
           count > json_integer_value(json_object_get(json_array_get(list, at - 1), "records")))
        at--;
    const int failed = json_array_insert_new(
        list, at,
        json_pack("{s:s, s:s?, s:I}", "reference", label, "answer", answer, "records", count));
    (void)json_array_remove(list, CONFUSED);
    return failed;
}

/* Lists the most frequent confusions. For each label, all answers that are not labels count
   together, as the answer null. */
static bool confusions_list(json_t *table, json_t *list)
{
    const char *label, *answer;
    json_t *row, *count;
    int failed = 0;
    json_object_foreach(table, label, row)
    {
        json_int_t others = 0;
        json_object_foreach(row, answer, count)
        {
            if (json_object_get(table, answer) == NULL)
                others += json_integer_value(count);
            else if (strcmp(label, answer) != 0)
                failed |= confusion_insert(list, label, answer, json_integer_value(count));
        }
        if (others > 0)
            failed |= confusion_insert(list, label, NULL, others);
    }
    return failed == 0;
}

bool gm_labels_report(const struct gm_labels *labels, json_t *result)
{
    const json_int_t records = labelled_count(labels->tables[0]);
    if (records == 0)
        return true;
    const double own = macro_f1(labels->tables[0]);
    const double base = labels->tables[1] != NULL ? macro_f1(labels->tables[1]) : 0;
    json_t *metric = labels->tables[1] == NULL
                         ? json_pack("{s:f, s:I}", "result", own, "records", records)
                         : json_pack("{s:f, s:f, s:f, s:n, s:I}", "result", own, "base", base,
                                     "difference", own - base, "interval", "records", records);
    return json_object_set_new(json_object_get(result, "metrics"), "macro_f1", metric) == 0 &&
           json_object_update_new(result, json_pack("{s:I, s:[]}", "labels",
                                                    (json_int_t)json_object_size(labels->tables[0]),
                                                    "confused")) == 0 &&
           confusions_list(labels->tables[0], json_object_get(result, "confused"));
}
