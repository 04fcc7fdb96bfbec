gm_library(NAME gm_drill FOLDER verification/drill
  SOURCES lie.c telling.c
  DEPENDS gm_base gm_trust gm_executor)
