/* Linked into ThreadSanitizer's builds alone.

   An nng dialer is destroyed by whoever drops its last reference (nni_posix_tcp_dialer_rele, in nng
   1.5.2). That count is atomic, but the library is not instrumented, so the sanitizer sees the lock
   in nng_stream_dialer_free race with the destruction. It is told to look away for this one call,
   in which none of our code runs; a suppression would also hide races on our own mutexes. */
#include <nng/nng.h>

void AnnotateIgnoreReadsBegin(const char *file, int line);
void AnnotateIgnoreReadsEnd(const char *file, int line);
void __real_nng_stream_dialer_free(nng_stream_dialer *dialer);
void __wrap_nng_stream_dialer_free(nng_stream_dialer *dialer);

void __wrap_nng_stream_dialer_free(nng_stream_dialer *dialer)
{
    AnnotateIgnoreReadsBegin(__FILE__, __LINE__);
    __real_nng_stream_dialer_free(dialer);
    AnnotateIgnoreReadsEnd(__FILE__, __LINE__);
}
