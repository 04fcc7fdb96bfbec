/* Debian compiles some archives (nng, hwloc, jansson) for programs alone: they expect glibc's
   variables at a fixed distance from their code, which a shared library cannot give them. The
   linker sends those names to these copies (ld --wrap). */
#include <stdio.h>

extern FILE *__real_stdin, *__real_stdout, *__real_stderr;
extern char *__real_program_invocation_name;
FILE *__wrap_stdin, *__wrap_stdout, *__wrap_stderr;
char *__wrap_program_invocation_name;

/* Before the constructors of those archives, which have no priority. */
__attribute__((constructor(101))) static void variables_copy(void)
{
    __wrap_stdin = __real_stdin;
    __wrap_stdout = __real_stdout;
    __wrap_stderr = __real_stderr;
    __wrap_program_invocation_name = __real_program_invocation_name;
}
