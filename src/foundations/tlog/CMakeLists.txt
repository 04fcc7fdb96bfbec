gm_library(NAME gm_tlog FOLDER foundations/tlog
  SOURCES assent.c books.c checkpoint.c entries.c files.c leaf.c merkle.c note.c others.c
          replay.c scan.c witness.c writer.c
  DEPENDS gm_base gm_trust gm_http_client)
