# Builds the third-party libraries from the sources that scripts/windows-sources has unpacked. They
# get the same target names as needs.cmake gives them on Linux. Their own build systems would spend
# minutes probing a system that we already know.

set(CMAKE_C_EXTENSIONS ON)
add_compile_options(-w)
set(made ${CMAKE_CURRENT_BINARY_DIR})

# library_add(package TYPE SOURCES patterns... [EXCEPT regex] [HEADERS folders...] [INCLUDE folders...] [DEFINE names...])
# Paths are relative to the package. Its users see HEADERS, and the folder of its generated headers.
function(library_add package type)
  cmake_parse_arguments(A "" "EXCEPT" "SOURCES;HEADERS;INCLUDE;DEFINE" ${ARGN})
  foreach(paths SOURCES HEADERS INCLUDE)
    list(TRANSFORM A_${paths} PREPEND ${GM_WINDOWS_TOOLS}/sources/${package}/)
  endforeach()
  file(GLOB sources ${A_SOURCES})
  if(A_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "/sources/${package}/.*(${A_EXCEPT})\\.c$")
  endif()
  add_library(${package} ${type} ${sources})
  target_include_directories(${package} SYSTEM PUBLIC ${made}/${package} ${A_HEADERS})
  target_include_directories(${package} PRIVATE ${A_INCLUDE})
  target_compile_definitions(${package} PRIVATE ${A_DEFINE})
endfunction()

function(header_make package template header)
  configure_file(${GM_WINDOWS_TOOLS}/sources/${package}/${template} ${made}/${package}/${header} ${ARGN})
endfunction()

library_add(zlib STATIC SOURCES *.c EXCEPT "gz[a-z]+" HEADERS .)
add_library(PkgConfig::ZLIB ALIAS zlib)

# Windows' own DLLs export MD5 functions with libmd's names and other arguments, so libmd's get a prefix.
file(CONFIGURE OUTPUT libmd/private/config.h CONTENT "")
library_add(libmd STATIC SOURCES src/md5.c src/sha1.c HEADERS include)
target_include_directories(libmd PRIVATE ${made}/libmd/private)
foreach(name MD5Init MD5Update MD5Final)
  target_compile_definitions(libmd PUBLIC ${name}=libmd_${name})
endforeach()
add_library(PkgConfig::MD ALIAS libmd)

# libyaml's version can be 0, since we never ask for it.
library_add(libyaml STATIC SOURCES src/api.c src/parser.c src/reader.c src/scanner.c HEADERS include
  DEFINE YAML_VERSION_MAJOR=0 YAML_VERSION_MINOR=0 YAML_VERSION_PATCH=0 YAML_VERSION_STRING="0")
add_library(PkgConfig::YAML ALIAS libyaml)

set(json_inline inline)
foreach(feature long_long localeconv atomic_builtins sync_builtins)
  set(json_have_${feature} 1)
endforeach()
header_make(jansson src/jansson_config.h.in jansson_config.h @ONLY)
file(CONFIGURE OUTPUT jansson/jansson_private_config.h CONTENT "")
library_add(jansson STATIC SOURCES src/*.c HEADERS src
  DEFINE HAVE_STDINT_H HAVE_ATOMIC_BUILTINS HAVE_SCHED_YIELD HAVE_SCHED_H USE_WINDOWS_CRYPTOAPI)
add_library(PkgConfig::JANSSON ALIAS jansson)

# libcbor's version can be 0, since we use only its encoders, which never look at it.
foreach(part MAJOR MINOR PATCH)
  set(CBOR_VERSION_${part} 0)
endforeach()
set(CBOR_RESTRICT_SPECIFIER restrict)
header_make(libcbor src/cbor/configuration.h.in cbor/configuration.h)
file(CONFIGURE OUTPUT libcbor/cbor/cbor_export.h CONTENT "#define CBOR_EXPORT\n")
library_add(libcbor STATIC SOURCES src/cbor/encoding.c src/cbor/internal/encoders.c HEADERS src)
add_library(PkgConfig::CBOR ALIAS libcbor)

# libsodium's plain C is faster than any home connection, so its SIMD versions are left out, as are
# the algorithms that we never call.
header_make(libsodium builds/msvc/version.h sodium/version.h COPYONLY)
library_add(libsodium STATIC
  SOURCES src/libsodium/*/*.c src/libsodium/*/*/*.c src/libsodium/*/*/*/*.c src/libsodium/*/*/*/*/*.c
  EXCEPT "(avx|sse|scrypt|aes256gcm|sandy2x|xmm6|/crypto_(box|kx|secretbox|secretstream))[^.]*"
  HEADERS src/libsodium/include INCLUDE src/libsodium/include/sodium
  DEFINE CONFIGURED=1 NATIVE_LITTLE_ENDIAN HAVE_TI_MODE HAVE_INLINE_ASM)
target_compile_definitions(libsodium PUBLIC SODIUM_STATIC)
target_include_directories(libsodium SYSTEM PUBLIC ${made}/libsodium/sodium
  ${GM_WINDOWS_TOOLS}/sources/libsodium/src/libsodium/include/sodium)
add_library(PkgConfig::SODIUM ALIAS libsodium)

set(SIZEOF_VOID_P 8)
foreach(feature HWLOC_X86_64_ARCH HWLOC_HAVE_X86_CPUID HAVE_DIRENT_H HAVE_MALLOC_H HAVE_UNISTD_H)
  set(${feature} 1)
endforeach()
header_make(hwloc contrib/windows/hwloc_config.h hwloc/autogen/config.h COPYONLY)
header_make(hwloc contrib/windows-cmake/private_config.h.in private/autogen/config.h)
header_make(hwloc contrib/windows/static-components.h static-components.h COPYONLY)
file(CONFIGURE OUTPUT hwloc/BaseTsd.h CONTENT "#include <basetsd.h>\n") # Only Windows ignores the case of names.
set(topologies noos synthetic windows x86 xml xml-nolibxml)
list(TRANSFORM topologies REPLACE ".+" "hwloc/topology-\\0.c")
library_add(hwloc STATIC SOURCES hwloc/[a-s]*.c hwloc/topology.c hwloc/traversal.c ${topologies} EXCEPT "/dolib"
  HEADERS include)
add_library(PkgConfig::HWLOC ALIAS hwloc)

# We use only nng's TCP streams, but its table of stream types refers to the others, so they must be
# linked too.
library_add(nng STATIC
  SOURCES src/nng.c src/core/*.c src/platform/windows/*.c src/sp/*.c src/supplemental/tls/*.c
          src/supplemental/websocket/stub.c
  EXCEPT "_test|core/aio" HEADERS include INCLUDE src
  DEFINE NNG_PRIVATE NNG_PLATFORM_WINDOWS NNG_ENABLE_IPV6 NNG_HAVE_TIMESPEC_GET _CRT_RAND_S NNG_RESOLV_CONCURRENCY=4
         NNG_MAX_TASKQ_THREADS=16 NNG_MAX_EXPIRE_THREADS=8 NNG_MAX_POLLER_THREADS=8)
# When nng 1.10.1 stops an operation that was already cancelled, it does not wait for its
# completion. On Windows the completion comes later, so a connection that timed out would crash the
# program. This patch makes nng wait, as older versions do.
file(READ ${GM_WINDOWS_TOOLS}/sources/nng/src/core/aio.c aio)
string(REGEX REPLACE "else {[\n\t]*nni_task_abort\\(&aio->a_task\\);" "else {" aio "${aio}")
file(CONFIGURE OUTPUT aio.c CONTENT "@aio@" @ONLY)
target_sources(nng PRIVATE ${made}/aio.c)
target_compile_definitions(nng PUBLIC NNG_STATIC_LIB)
add_library(nng::nng ALIAS nng)

# The program opens libcurl.dll when it first needs it, as it does on Linux. Schannel is Windows' own TLS, and trusts
# the system's certificates. As one unit, the library reads <windows.h> once instead of 170 times.
library_add(curl SHARED SOURCES lib/*.c lib/curlx/*.c lib/vauth/*.c lib/vquic/*.c lib/vtls/*.c EXCEPT "/dllmain"
  INCLUDE include lib
  DEFINE BUILDING_LIBCURL HTTP_ONLY USE_IPV6 USE_SCHANNEL USE_WINDOWS_SSPI CURL_DISABLE_CA_SEARCH UNICODE _UNICODE)
target_link_libraries(curl PRIVATE crypt32 secur32)
set_target_properties(curl PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/src/cli)
