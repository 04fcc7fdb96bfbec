# probe.sh and host.sh are embedded in the program as one script.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS probe.sh host.sh)
file(READ probe.sh probe HEX)
file(READ host.sh host HEX)
# The script's last line holds its hash, which shows whether a host has a complete copy of this
# version.
string(SHA256 version "${probe}${host}")
string(HEX "# ${version}\n" last)
set(bytes "${probe}${host}${last}")
string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
file(CONFIGURE OUTPUT host_script.c CONTENT "#include \"features/pool/ssh/remote.h\"
static const uint8_t bytes[] = {${bytes}};
const struct gm_bytes gm_remote_script = {bytes, sizeof bytes};
const char gm_remote_script_version[] = \"${version}\";
")

gm_library(NAME gm_pool_ssh FOLDER features/pool/ssh
  SOURCES destination.c link.c process.c remote.c ${CMAKE_CURRENT_BINARY_DIR}/host_script.c
  DEPENDS gm_base gm_message)
