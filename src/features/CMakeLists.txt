foreach(layer call device_choice inference train weights eval buying sweep diagnostics verify/token verify billing pool/ssh pool
        init lending/desktop lending/service lending)
  if(NOT (WIN32 AND layer MATCHES "^(pool/ssh)$")) # A broker runs only on Linux.
    add_subdirectory(${layer})
  endif()
endforeach()
