# Stands in for ESP-IDF's build. The node's and the fleet's components become plain libraries, so that CMake writes
# their sources and options into compile_commands.json. PORT is firmware/port/esp_idf, and OUT a fleet's folder.
cmake_minimum_required(VERSION 3.16)
project(components C ASM)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_C_COMPILER_ID GNU) # The commands are meant for Xtensa's GCC, whichever compiler this machine has.
set(CMAKE_C_FLAGS "")
add_compile_options(-O2) # ESP-IDF sets this level for our projects, and CMake drops an option that is repeated.
set(CONFIG_IDF_TARGET_ESP32S3 y)
include("${OUT}/program.cmake" OPTIONAL)

macro(idf_component_register)
    cmake_parse_arguments(_ "" "KCONFIG" "SRCS;INCLUDE_DIRS;PRIV_INCLUDE_DIRS;PRIV_REQUIRES;EMBED_TXTFILES" ${ARGN})
    get_filename_component(COMPONENT_LIB "${CMAKE_CURRENT_LIST_DIR}" NAME)
    add_library(${COMPONENT_LIB} STATIC ${__SRCS})
    target_include_directories(${COMPONENT_LIB} PUBLIC ${__INCLUDE_DIRS} PRIVATE ${__PRIV_INCLUDE_DIRS})
    list(FILTER __PRIV_REQUIRES INCLUDE REGEX "^gossamer_")
    target_link_libraries(${COMPONENT_LIB} PRIVATE ${__PRIV_REQUIRES})
endmacro()

foreach(component gossamer_node gossamer_fleet)
    add_subdirectory("${PORT}/components/${component}" ${component})
endforeach()
