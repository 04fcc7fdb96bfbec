# The areas in the order of the arrows (docs/architecture.md). Here and within an area, a folder links only what stands
# before it.
foreach(area foundations backends training networking verification roles features api cli)
  add_subdirectory(${area})
endforeach()
