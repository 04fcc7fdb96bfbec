foreach(layer model data derive rollout job executor trainer conformance hw)
  add_subdirectory(${layer})
endforeach()
