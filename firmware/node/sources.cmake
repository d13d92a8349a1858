# Sets GOSSAMER_NODE_SOURCES to the files of sources.txt, and GOSSAMER_NODE_FOLDERS to their include path.
file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/sources.txt" GOSSAMER_NODE_SOURCES REGEX "^[^#]")
list(TRANSFORM GOSSAMER_NODE_SOURCES PREPEND "${CMAKE_CURRENT_LIST_DIR}/")
list(TRANSFORM GOSSAMER_NODE_SOURCES REPLACE "/[^/]+$" "" OUTPUT_VARIABLE GOSSAMER_NODE_FOLDERS)
list(REMOVE_DUPLICATES GOSSAMER_NODE_FOLDERS)

# An upgrade can change the list. ESP-IDF first runs a component as a script, which has no build to configure again.
if(NOT CMAKE_SCRIPT_MODE_FILE)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/sources.txt")
endif()
