/* hold FILE keeps a file open as a virus scanner does, so that nobody can replace it. It prints
   "held", and lets go when its standard input ends. */
#include <stdio.h>
#include <windows.h>

int main(int argc, char **argv)
{
    if (argc != 2 || CreateFileA(argv[1], GENERIC_READ, FILE_SHARE_READ, NULL, OPEN_EXISTING, 0,
                                 NULL) == INVALID_HANDLE_VALUE)
        return 1;
    (void)puts("held");
    (void)fflush(stdout);
    while (getchar() != EOF)
        ;
    return 0;
}
