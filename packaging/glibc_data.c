/* Debian compiles some static libraries (nng, hwloc, jansson) only for use in executables: they
   expect glibc's variables at a fixed distance from their code, which a shared library cannot give
   them. The linker redirects those names to these copies (ld --wrap). */
#include <stdio.h>

extern FILE *__real_stdin, *__real_stdout, *__real_stderr;
extern char *__real_program_invocation_name;
FILE *__wrap_stdin, *__wrap_stdout, *__wrap_stderr;
char *__wrap_program_invocation_name;

/* Priority 101 runs this before the static libraries' constructors, which have no priority. */
__attribute__((constructor(101))) static void variables_copy(void)
{
    __wrap_stdin = __real_stdin;
    __wrap_stdout = __real_stdout;
    __wrap_stderr = __real_stderr;
    __wrap_program_invocation_name = __real_program_invocation_name;
}
