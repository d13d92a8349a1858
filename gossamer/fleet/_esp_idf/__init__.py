"""Read and write the files of a fleet's ESP-IDF project."""
