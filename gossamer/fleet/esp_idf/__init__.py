"""Read and write the files of a fleet's ESP-IDF project: CMake files, Kconfig options and board headers."""
