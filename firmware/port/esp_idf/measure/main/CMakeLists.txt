# The program with which `gossamer board calibrate --on hil` measures ESP-NOW and the heap beside Wi-Fi.
get_filename_component(firmware "${CMAKE_CURRENT_LIST_DIR}/../../../.." ABSOLUTE)
include("${firmware}/node/sources.cmake")
set(node "${firmware}/port/esp_idf/components/gossamer_node")

idf_component_register(
    SRCS main.c
    PRIV_INCLUDE_DIRS ${GOSSAMER_NODE_FOLDERS} "${firmware}/port/bare"
    PRIV_REQUIRES gossamer_node esp_timer esp_wifi)
# ESP-IDF 6 warns if a component registers the folders of another.
target_include_directories(${COMPONENT_LIB} PRIVATE "${node}/src" "${node}/portable")
target_compile_options(${COMPONENT_LIB} PRIVATE -Wall -Wextra)
