#include "foundations/base/os/terminal.h"

#include <conio.h>

#include "foundations/base/os/windows/native.h"

unsigned gm_terminal_rows(void)
{
    CONSOLE_SCREEN_BUFFER_INFO screen;
    if (!GetConsoleScreenBufferInfo(GetStdHandle(STD_OUTPUT_HANDLE), &screen))
        return 0;
    return (unsigned)(screen.srWindow.Bottom - screen.srWindow.Top + 1);
}

int gm_terminal_key_await(uint32_t wait_ms)
{
    Sleep(wait_ms);
    return _kbhit() ? _getch() : 0;
}
