#include "foundations/base/linux_only.h"

#include <string.h>

#include "foundations/base/os/machine.h"

bool gm_system_is_windows(void)
{
    struct gm_machine_names names;
    gm_machine_names_read(&names);
    return strcmp(names.system, "Windows") == 0;
}

enum gm_status gm_linux_require(const char *what, struct gm_error *err)
{
    if (!gm_system_is_windows())
        return GM_OK;
    return gm_error_set(err, GM_UNAVAILABLE,
                        "%s is not available on Windows; use Gradmill for Linux under WSL2 "
                        "(docs/guides/windows.md)",
                        what);
}
