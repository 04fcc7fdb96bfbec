# In the order of the arrows (docs/architecture.md); every folder links only what stands before it.
# The last one, cli, uses everything.
foreach(layer base trust web tlog http hub s3 text settlement core backend backends model hw conformance data derive rollout job proof segment rules
        pricing message wire executor drill transfer source federated train segment/engine client limits worker broker simulate
        call device inference train/run weights eval buyer sweep diagnostics verify/token verify billing pool/ssh pool init
        desktop service provider api cli)
  if(NOT (WIN32 AND layer MATCHES "^(broker|simulate|pool/ssh)$")) # A broker runs only on Linux.
    add_subdirectory(${layer})
  endif()
endforeach()
