# For the components of test builds: let the compiler rename the calls of other components, given as OLD=NEW.

function(gossamer_rename_in component)
    idf_component_get_property(library ${component} COMPONENT_LIB)
    set_property(GLOBAL PROPERTY GOSSAMER_RENAMED_${library} ${ARGN})
    set_property(GLOBAL APPEND PROPERTY GOSSAMER_LIBRARIES ${library})
endfunction()

# The application is every component that is neither ESP-IDF's, nor downloaded, nor Gossamer's.
function(gossamer_rename_in_application)
    idf_build_get_property(components BUILD_COMPONENTS)
    idf_build_get_property(idf_path IDF_PATH)
    foreach(component IN LISTS components)
        idf_component_get_property(folder ${component} COMPONENT_DIR)
        string(FIND "${folder}" "${idf_path}/components/" in_idf)
        if(NOT in_idf EQUAL 0 AND NOT folder MATCHES "/managed_components/"
                AND NOT component MATCHES "^gossamer_|esp32-camera$")
            gossamer_rename_in(${component} ${ARGN})
        endif()
    endforeach()
endfunction()

# The libraries of later components do not exist yet, so this runs at the end of the project's CMakeLists.txt.
function(gossamer_rename_calls)
    get_property(libraries GLOBAL PROPERTY GOSSAMER_LIBRARIES)
    foreach(library IN LISTS libraries)
        get_property(renamed GLOBAL PROPERTY GOSSAMER_RENAMED_${library})
        if(TARGET ${library})
            get_target_property(type ${library} TYPE)
            if(NOT type STREQUAL "INTERFACE_LIBRARY")
                target_compile_definitions(${library} PRIVATE ${renamed})
                # A driver's filter must round as on the PC, or the answers could not be compared.
                target_compile_options(${library} PRIVATE -ffp-contract=off)
            endif()
        endif()
    endforeach()
endfunction()
cmake_language(DEFER DIRECTORY "${CMAKE_SOURCE_DIR}" CALL gossamer_rename_calls)
