gm_library(NAME gm_verify_token FOLDER features/verify/token
  SOURCES token_text.c token_text_broker.c token_text_facts.c token_text_json.c token_text_worker.c
  DEPENDS gm_base gm_trust gm_call)
