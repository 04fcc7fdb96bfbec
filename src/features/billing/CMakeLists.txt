gm_library(NAME gm_billing FOLDER features/billing
  SOURCES billing.c earnings_view.c ledger.c notices.c payment_file.c payments.c statement.c terms.c
  DEPENDS gm_base gm_trust gm_data gm_settlement gm_client gm_call gm_buying gm_verify_token)
