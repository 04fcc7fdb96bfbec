pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET GLOBAL libsodium)
pkg_check_modules(CBOR REQUIRED IMPORTED_TARGET libcbor)

# One text, compiled once per instruction level. -O3: its plain loops over lanes must be unrolled.
# AVX2 has just as many registers as the hash has words of state, so gcc orders instructions for few.
set(lanes blake3_portable.c)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64|amd64")
  list(APPEND lanes blake3_avx2.c blake3_avx512.c blake3_avx512_pair.c)
  set_source_files_properties(blake3_avx2.c PROPERTIES COMPILE_OPTIONS
    "-O3;-mavx2;$<$<C_COMPILER_ID:GNU>:-fschedule-insns;-fsched-pressure>;${GM_UNWATCHED}")
  set_source_files_properties(blake3_avx512.c blake3_avx512_pair.c PROPERTIES COMPILE_OPTIONS
    "-O3;-mavx512f;-mavx512vl;-mavx512bw;-mavx512dq;-mprefer-vector-width=512;${GM_UNWATCHED}")
endif()
set_source_files_properties(blake3_portable.c PROPERTIES COMPILE_OPTIONS "-O3;${GM_UNWATCHED}")

gm_library(NAME gm_trust FOLDER trust
  SOURCES ${lanes} account.c attestation.c audit_seed.c base64.c blake3.c blake3_lanes.c blake3_tree.c blob_tree.c chunk_values.c
          cbor_head.c cbor_map.c cbor_read.c cbor_write.c chain.c cose.c hash.c keccak.c key.c key_file.c
          noise.c noise_cipher.c noise_state.c opening.c opening_check.c pair.c random.c request_id.c record.c root.c schema.c sha1.c sha256.c shamir.c stream.c tile.c
          token.c token_answer.c token_challenge.c token_claims.c token_folder.c token_lease.c token_payout.c token_posting.c
          token_receipt.c token_terms.c token_verdict.c
  DEPENDS gm_base gm_kernels
  PRIVATE PkgConfig::SODIUM PkgConfig::CBOR)
