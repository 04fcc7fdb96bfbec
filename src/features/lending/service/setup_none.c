/* Linux has no dialog. */
#include "features/lending/service/setup.h"

bool gm_setup_double_click_answer(void)
{
    return false;
}
