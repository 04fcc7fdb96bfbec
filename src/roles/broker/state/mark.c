#include "roles/broker/state/mark.h"

static bool is_set(const struct gm_broker_mark *mark)
{
    return mark->before != NULL || (mark->all != NULL && mark->all->first == mark);
}

void gm_broker_mark_init(struct gm_broker_mark *mark, struct gm_broker_marks *all,
                         enum gm_entry_kind kind, const void *object,
                         const struct gm_broker_job *job)
{
    *mark = (struct gm_broker_mark){.all = all, .kind = kind, .object = object, .job = job};
    gm_broker_mark_set(mark);
}

void gm_broker_mark_set(struct gm_broker_mark *mark)
{
    struct gm_broker_marks *all = mark->all;
    if (all == NULL || is_set(mark))
        return;
    mark->before = all->last;
    *(all->last != NULL ? &all->last->next : &all->first) = mark;
    all->last = mark;
}

void gm_broker_mark_clear(struct gm_broker_mark *mark)
{
    if (!is_set(mark))
        return;
    *(mark->before != NULL ? &mark->before->next : &mark->all->first) = mark->next;
    *(mark->next != NULL ? &mark->next->before : &mark->all->last) = mark->before;
    mark->before = mark->next = NULL;
}

void gm_broker_marks_clear(struct gm_broker_marks *all)
{
    while (all->first != NULL)
        gm_broker_mark_clear(all->first);
}
