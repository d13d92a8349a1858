# For the project of a fleet, ahead of ESP-IDF's project.cmake: the components, the files that `gossamer fleet build`
# writes into the project's folder `out`, and the settings that these need. The project's own defaults come on top.
#
# The project's gossamer.cmake sets GOSSAMER_COMMAND and GOSSAMER_FLEET_FILE, with which the first build writes `out`.
# Later builds leave that folder alone, because flashed boards depend on it.
list(APPEND EXTRA_COMPONENT_DIRS "${CMAKE_CURRENT_LIST_DIR}/components")

# A test build has one more component, and a folder of its own in the place of `out`. `gossamer fleet try --on chip`
# names that folder in GOSSAMER_EMULATOR, and `pytest --gossamer-fleet-on hil` in GOSSAMER_HIL.
set(gossamer_test "")
unset(ENV{GOSSAMER_TEST_COMPONENT})
if(GOSSAMER_EMULATOR)
    set(gossamer_test emulator)
    set(GOSSAMER_OUT "${GOSSAMER_EMULATOR}")
elseif(GOSSAMER_HIL)
    set(gossamer_test hil)
    set(GOSSAMER_OUT "${GOSSAMER_HIL}")
endif()
if(gossamer_test)
    unset(GOSSAMER_COMMAND)
    list(APPEND EXTRA_COMPONENT_DIRS "${CMAKE_CURRENT_LIST_DIR}/${gossamer_test}/gossamer_${gossamer_test}")
    set(ENV{GOSSAMER_TEST_COMPONENT} gossamer_${gossamer_test})
endif()

if(NOT GOSSAMER_OUT)
    set(GOSSAMER_OUT "${CMAKE_SOURCE_DIR}/out")
endif()
if(GOSSAMER_COMMAND AND NOT EXISTS "${GOSSAMER_OUT}/fleet.json")
    execute_process(
        COMMAND ${GOSSAMER_COMMAND} fleet build "${GOSSAMER_FLEET_FILE}" --out "${GOSSAMER_OUT}"
        RESULT_VARIABLE gossamer_status)
    if(NOT gossamer_status EQUAL 0)
        message(FATAL_ERROR "`gossamer fleet build ${GOSSAMER_FLEET_FILE}` failed: ${gossamer_status}")
    endif()
endif()
if(EXISTS "${GOSSAMER_FLEET_FILE}" AND EXISTS "${GOSSAMER_OUT}/fleet-file.toml")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${GOSSAMER_FLEET_FILE}")
    file(READ "${GOSSAMER_FLEET_FILE}" gossamer_edited)
    file(READ "${GOSSAMER_OUT}/fleet-file.toml" gossamer_built)
    if(NOT gossamer_edited STREQUAL gossamer_built)
        message(WARNING "${GOSSAMER_FLEET_FILE} has changed; `gossamer fleet flash` brings the change to the boards")
    endif()
endif()
include("${GOSSAMER_OUT}/program.cmake" OPTIONAL)

# The program links only the learner of the image. In a folder from before 0.29.0, program.cmake does not name it. It is
# then the word that follows the tag "GLRN" and the length of that block, or 0 without the block (SPEC-fleets.md 15.11).
if(NOT GOSSAMER_LEARNER_MACROS AND EXISTS "${GOSSAMER_OUT}/experiment.bin")
    file(READ "${GOSSAMER_OUT}/experiment.bin" gossamer_image HEX)
    set(GOSSAMER_LEARNER_MACROS GS_ONLY_LEARNER=0)
    if(gossamer_image MATCHES "474c524e..0000000([0-2])000000")
        set(GOSSAMER_LEARNER_MACROS GS_ONLY_LEARNER=${CMAKE_MATCH_1})
    endif()
    unset(gossamer_image)
endif()

# The program is for the first kind of board in `fleet.board`, or for another: idf.py -D GOSSAMER_BOARD=esp32-s3-eye
if(GOSSAMER_BOARDS)
    if(NOT GOSSAMER_BOARD)
        list(GET GOSSAMER_BOARDS 0 GOSSAMER_BOARD)
    endif()
    list(FIND GOSSAMER_BOARDS "${GOSSAMER_BOARD}" gossamer_found)
    if(gossamer_found EQUAL -1)
        message(FATAL_ERROR "the fleet has no board ${GOSSAMER_BOARD}; set GOSSAMER_BOARD to one of ${GOSSAMER_BOARDS}")
    endif()
    configure_file(
        "${GOSSAMER_OUT}/board.${GOSSAMER_BOARD}.h" "${CMAKE_BINARY_DIR}/gossamer_pins/gossamer_pins.h" COPYONLY)
    foreach(gossamer_component gossamer_board ${GOSSAMER_BOARD_COMPONENTS})
        list(APPEND EXTRA_COMPONENT_DIRS "${CMAKE_CURRENT_LIST_DIR}/board/${gossamer_component}")
    endforeach()
    set(ENV{GOSSAMER_BOARD_COMPONENTS} "${GOSSAMER_BOARD_COMPONENTS}")
endif()

# A module of [[boards]] has a table and settings of its own: idf.py -D GOSSAMER_MODULE=n16r8
set(gossamer_table "partitions.csv")
if(GOSSAMER_MODULE)
    set(gossamer_table "partitions.${GOSSAMER_MODULE}.csv")
endif()
set(gossamer_tables "${CMAKE_SOURCE_DIR}") # the project's own copy takes precedence
if(NOT EXISTS "${gossamer_tables}/${gossamer_table}")
    set(gossamer_tables "${GOSSAMER_OUT}")
endif()
if(NOT EXISTS "${gossamer_tables}/${gossamer_table}")
    message(FATAL_ERROR "${gossamer_table} is missing; `gossamer fleet build --out ${GOSSAMER_OUT}` writes it")
endif()

if(NOT SDKCONFIG_DEFAULTS)
    set(SDKCONFIG_DEFAULTS $ENV{SDKCONFIG_DEFAULTS})
endif()
if(NOT SDKCONFIG_DEFAULTS AND EXISTS "${CMAKE_SOURCE_DIR}/sdkconfig.defaults")
    set(SDKCONFIG_DEFAULTS "${CMAKE_SOURCE_DIR}/sdkconfig.defaults")
endif()
file(RELATIVE_PATH gossamer_relative "${CMAKE_SOURCE_DIR}" "${gossamer_tables}/${gossamer_table}")
set(gossamer_setting "${CMAKE_BINARY_DIR}/sdkconfig.table")
file(WRITE "${gossamer_setting}" "CONFIG_PARTITION_TABLE_CUSTOM_FILENAME=\"${gossamer_relative}\"\n")
list(PREPEND SDKCONFIG_DEFAULTS "${gossamer_setting}")
file(STRINGS "${gossamer_tables}/${gossamer_table}" gossamer_beyond_4mb REGEX "^ota_0,.*0x400000,")
if(gossamer_beyond_4mb)
    list(PREPEND SDKCONFIG_DEFAULTS "${CMAKE_CURRENT_LIST_DIR}/sdkconfig.8mb")
endif()
list(PREPEND SDKCONFIG_DEFAULTS "${CMAKE_CURRENT_LIST_DIR}/sdkconfig.defaults")
if(gossamer_test AND EXISTS "${CMAKE_SOURCE_DIR}/sdkconfig") # It has what the owner chose in menuconfig.
    list(APPEND SDKCONFIG_DEFAULTS "${CMAKE_SOURCE_DIR}/sdkconfig" "${gossamer_setting}")
endif()
if(GOSSAMER_BOARDS)
    list(APPEND SDKCONFIG_DEFAULTS "${GOSSAMER_OUT}/board.${GOSSAMER_BOARD}.sdkconfig")
endif()
if(GOSSAMER_MODULE)
    list(APPEND SDKCONFIG_DEFAULTS "${gossamer_tables}/sdkconfig.${GOSSAMER_MODULE}" "${gossamer_setting}")
endif()
if(gossamer_test)
    list(APPEND SDKCONFIG_DEFAULTS "${CMAKE_CURRENT_LIST_DIR}/${gossamer_test}/sdkconfig.${gossamer_test}")
endif()
