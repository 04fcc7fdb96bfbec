#include "order.h"

void fake_order_launch(bool running)
{
    (void)running;
}
