#include "training/job/learning_rate.h"

#include "kernels/num/schedule.h"

float gm_learning_rate_at(uint32_t kind, float lr, float min_lr, uint32_t warmup_steps,
                          uint32_t total_steps, uint32_t step)
{
    return gm_schedule_lr((struct gm_schedule){kind, lr, min_lr, warmup_steps, total_steps}, step);
}
