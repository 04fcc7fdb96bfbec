foreach(layer message wire transfer)
  add_subdirectory(${layer})
endforeach()
