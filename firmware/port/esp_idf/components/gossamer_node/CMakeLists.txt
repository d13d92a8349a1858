# The firmware core, unchanged, and what it needs of ESP-IDF.
#
# ESP-IDF runs this file twice: first as a script, only to hear what is required, then to build. What a script lacks
# (the configuration, targets) may stand behind idf_component_register alone.
set(here "${CMAKE_CURRENT_LIST_DIR}")
get_filename_component(firmware "${here}/../../../.." ABSOLUTE)
include("${firmware}/node/sources.cmake")

set(sources
    "${firmware}/port/bare/gs_flash.c"
    "${here}/portable/gs_ctl.c"
    "${here}/portable/gs_identity.c"
    "${here}/portable/gs_numbers.c"
    "${here}/portable/gs_radio.c"
    "${here}/src/gossamer_node.c"
    "${here}/src/gs_client.c"
    "${here}/src/gs_espnow.c"
    "${here}/src/gs_inbox.c"
    "${here}/src/gs_link_cipher.c"
    "${here}/src/gs_network.c"
    "${here}/src/gs_node_radio.c"
    "${here}/src/gs_refuse.c"
    "${here}/src/gs_settings.c"
    "${here}/src/gs_store.c"
    "${here}/src/gs_way_mqtt.c"
    "${here}/src/gs_way_uart.c")
set(texts)
if(CONFIG_GOSSAMER_EMBED_CA)
    set(texts "${here}/ca.pem")
endif()

# An author's rules, as `gossamer board build EXP.toml --target esp_idf -o DIR` writes them: idf.py -DGOSSAMER_RULES=DIR/rules.c build
set(rules)
if(GOSSAMER_RULES)
    get_filename_component(rules "${GOSSAMER_RULES}" ABSOLUTE BASE_DIR "${CMAKE_SOURCE_DIR}")
endif()

idf_component_register(
    SRCS ${GOSSAMER_NODE_SOURCES} ${sources} ${rules}
    INCLUDE_DIRS "${here}/include"
    PRIV_INCLUDE_DIRS "${here}/src" "${here}/portable" ${GOSSAMER_NODE_FOLDERS} "${firmware}/port/bare"
    PRIV_REQUIRES
        bootloader_support esp_driver_uart esp_driver_usb_serial_jtag esp_eth esp_event esp_netif esp_partition
        esp_psram esp_wifi mbedtls mqtt nvs_flash
    EMBED_TXTFILES ${texts}
    KCONFIG "${here}/Kconfig")

# Every result is decided by SPEC.md, to the bit: no contraction to fused products, none of -ffast-math.
target_compile_options(${COMPONENT_LIB} PRIVATE
    -O2 -ffp-contract=off -fno-fast-math -fno-math-errno -fno-trapping-math -Wall -Wextra)
# The core is strict C11: names that GNU C has built in are its own there.
set_source_files_properties(${GOSSAMER_NODE_SOURCES} ${rules} PROPERTIES COMPILE_OPTIONS "-std=c11")
# -O3 makes training faster. Elsewhere it mostly takes flash, which a fleet needs for its backbone.
set(training ${GOSSAMER_NODE_SOURCES})
list(FILTER training INCLUDE REGEX "/node/(nn/.+|base/gs_math|base/gs_rng|gs_round)[.]c$")
set_property(SOURCE ${training} ${rules} APPEND PROPERTY COMPILE_OPTIONS -O3)
if(CONFIG_IDF_TARGET_ESP32S3)
    target_compile_definitions(${COMPONENT_LIB} PRIVATE GS_WIDE_LOADS) # training with ee.ldf.128 and ee.stf.128
endif()
# Room for a deep model: idf.py -DGOSSAMER_LAYERS=64 build. Every file that includes the core must agree on it.
if(GOSSAMER_LAYERS GREATER 32)
    target_compile_definitions(${COMPONENT_LIB} PUBLIC GS_LAYERS_ROOM=${GOSSAMER_LAYERS}u)
endif()
if(rules)
    target_compile_definitions(${COMPONENT_LIB} PRIVATE GS_HAS_RULES)
endif()
