# An ESP-IDF project: `export GOSSAMER=/path/to/gossamer`, then `idf.py build` (docs/fleets/fleets.md).
cmake_minimum_required(VERSION 3.16)

include($ENV{GOSSAMER}/firmware/port/esp_idf/fleet.cmake)
include($ENV{IDF_PATH}/tools/cmake/project.cmake)
set(COMPONENTS main)
project(activity)
