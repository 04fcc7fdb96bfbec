/* gradmill-tray.exe is a program of its own, because Windows gives gradmill.exe a console window.
 */
#include "features/lending/service/tray.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/tray.h"

int main(int argc, char **argv)
{
    struct gm_error err = {.status = GM_OK};
    enum gm_status status = gm_process_start(&err);
    if (status == GM_OK)
        status = gm_service_tray_run(argc > 1 ? argv[1] : "", &err);
    if (status != GM_OK)
        gm_tray_alert(err.text);
    return gm_status_exit_code(status);
}
