foreach(name blake3 cbor chain cose noise record root shares token_folder)
  gm_test(NAME test_trust_${name} SOURCES test_${name}.c DEPENDS gm_trust)
endforeach()
gm_test(NAME test_trust_schema SOURCES test_schema.c DEPENDS gm_trust)
gm_test(NAME test_trust_key SOURCES test_key.c DEPENDS gm_trust PkgConfig::SODIUM)
gm_test(NAME test_trust_sha256 SOURCES test_sha256.c DEPENDS gm_trust PkgConfig::SODIUM)
foreach(name token opening)
  gm_test(NAME test_trust_${name} SOURCES test_${name}.c golden_file.c token_samples.c
    DEPENDS gm_trust)
  if(TARGET test_trust_${name})
    target_compile_definitions(test_trust_${name} PRIVATE
      GM_GOLDEN_ATTEST="${PROJECT_SOURCE_DIR}/tests/golden/attest.txt")
  endif()
endforeach()

# Other people's readers of CBOR, COSE, Ed25519 and BLAKE3 against ours.
gm_program(NAME trust_foreign SOURCES foreign_writer.c DEPENDS gm_trust)
gm_script_test(NAME trust_foreign SCRIPT foreign.sh
  ARGS $<TARGET_FILE:trust_foreign> $<TARGET_FILE:gradmill> LABELS ci)
