# An ESP-IDF project. `gossamer fleet flash` builds it and flashes the boards; `idf.py build` works too.
cmake_minimum_required(VERSION 3.16)

if(NOT EXISTS ${CMAKE_CURRENT_LIST_DIR}/gossamer.cmake)
    message(FATAL_ERROR "gossamer.cmake, which says where Gossamer is, is missing; `gossamer fleet flash` writes it")
endif()
include(${CMAKE_CURRENT_LIST_DIR}/gossamer.cmake)
include($ENV{IDF_PATH}/tools/cmake/project.cmake)
set(COMPONENTS main)
project(door)
