"""A fleet's ESP-IDF projects, and its boards under ESP-IDF's stubs."""
