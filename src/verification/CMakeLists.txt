foreach(layer proof segment rules pricing drill segment/engine)
  add_subdirectory(${layer})
endforeach()
