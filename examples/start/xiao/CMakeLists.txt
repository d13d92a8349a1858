# An ESP-IDF project. `gossamer new` prints the value of GOSSAMER; README.md has the steps.
cmake_minimum_required(VERSION 3.16)

include($ENV{GOSSAMER}/firmware/port/esp_idf/fleet.cmake)
include($ENV{IDF_PATH}/tools/cmake/project.cmake)
set(COMPONENTS main)
project(starter)
