# One text, compiled once per instruction level. -O3: its plain loops over lanes must be unrolled.
# AVX2 has just as many registers as the hash has words of state, so gcc orders instructions for few.
set(lanes blake3/blake3_portable.c)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64|amd64")
  list(APPEND lanes blake3/blake3_avx2.c blake3/blake3_avx512.c blake3/blake3_avx512_pair.c)
  set_source_files_properties(blake3/blake3_avx2.c PROPERTIES COMPILE_OPTIONS
    "-O3;-mavx2;$<$<C_COMPILER_ID:GNU>:-fschedule-insns;-fsched-pressure>;${GM_UNWATCHED}")
  set_source_files_properties(blake3/blake3_avx512.c blake3/blake3_avx512_pair.c PROPERTIES COMPILE_OPTIONS
    "-O3;-mavx512f;-mavx512vl;-mavx512bw;-mavx512dq;-mprefer-vector-width=512;${GM_UNWATCHED}")
endif()
set_source_files_properties(blake3/blake3_portable.c PROPERTIES COMPILE_OPTIONS "-O3;${GM_UNWATCHED}")

gm_library(NAME gm_trust FOLDER foundations/trust
  SOURCES account.c audit_seed.c base64.c chain.c hash.c keccak.c key.c key_file.c pair.c random.c request_id.c
    sha256.c shamir.c stream.c
    blake3/blake3.c blake3/blake3_lanes.c blake3/blake3_tree.c
    cbor/cbor_head.c cbor/cbor_map.c cbor/cbor_read.c cbor/cbor_write.c cbor/cose.c cbor/record.c cbor/schema.c
    merkle/blob_tree.c merkle/chunk_values.c merkle/opening.c merkle/opening_check.c merkle/root.c merkle/tile.c
    noise/noise.c noise/noise_cipher.c noise/noise_state.c
    token/attestation.c token/token.c token/token_answer.c token/token_challenge.c token/token_claims.c
    token/token_folder.c token/token_lease.c token/token_payout.c token/token_posting.c token/token_receipt.c
    token/token_terms.c token/token_verdict.c
    ${lanes}
  DEPENDS gm_base gm_kernels
  PRIVATE PkgConfig::SODIUM PkgConfig::CBOR)
