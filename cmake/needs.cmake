# Reports all missing system packages in one error, since `pip install` builds without running
# scripts/install-deps first.
function(gm_needs_check)
  set(modules libsodium hwloc sqlite3 jansson>=2.14 libcbor zlib libmd yaml-0.1)
  set(packages libsodium-dev libhwloc-dev libsqlite3-dev libjansson-dev libcbor-dev zlib1g-dev libmd-dev
    libyaml-dev)
  set(missing)
  if(NOT PKG_CONFIG_FOUND)
    list(APPEND missing pkgconf)
  endif()
  foreach(module package IN ZIP_LISTS modules packages)
    if(PKG_CONFIG_FOUND)
      pkg_check_modules(GM_${package} QUIET ${module})
    endif()
    if(NOT GM_${package}_FOUND)
      list(APPEND missing ${package})
    endif()
  endforeach()
  find_path(NNG_INCLUDE nng/nng.h)
  if(NOT NNG_INCLUDE)
    list(APPEND missing libnng-dev)
  endif()
  if(missing)
    list(JOIN missing " " missing)
    message(FATAL_ERROR "System packages are missing or too old. On Debian or Ubuntu:\n"
      "  apt-get install ${missing}\n"
      "For other systems, or without root, see docs/reference/install.md.")
  endif()
endfunction()
gm_needs_check()

pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(HWLOC REQUIRED IMPORTED_TARGET hwloc)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(CBOR REQUIRED IMPORTED_TARGET libcbor)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(MD REQUIRED IMPORTED_TARGET libmd)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson>=2.14)

# nng has no pkg-config file in Debian 12, and a different one in Debian 13, so its library and
# header are looked up directly.
find_library(NNG_LIBRARY nng REQUIRED)
add_library(nng::nng UNKNOWN IMPORTED)
set_target_properties(nng::nng PROPERTIES IMPORTED_LOCATION ${NNG_LIBRARY} INTERFACE_INCLUDE_DIRECTORIES ${NNG_INCLUDE})
