foreach(layer inputs federated client limits worker broker simulate)
  if(NOT (WIN32 AND layer MATCHES "^(broker|simulate)$")) # A broker runs only on Linux.
    add_subdirectory(${layer})
  endif()
endforeach()
