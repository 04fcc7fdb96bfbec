#include "order.h"

void fake_order_block(void)
{
}

void fake_order_forget(void)
{
}

void fake_order_enter(unsigned thread)
{
    (void)thread;
}

void fake_order_leave(void)
{
}

void fake_order_give(enum fake_point point)
{
    (void)point;
}

void fake_order_take(enum fake_point point)
{
    (void)point;
}

void fake_order_watch(bool watched)
{
    (void)watched;
}
