foreach(layer base trust http/client http/server tlog hub s3 text settlement tensors)
  add_subdirectory(${layer})
endforeach()
