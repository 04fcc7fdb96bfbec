gm_library(NAME gm_message FOLDER networking/message
  SOURCES assurance.c fields.c message.c protocol.c
  DEPENDS gm_base gm_trust)
