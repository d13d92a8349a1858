"""Write a model as an ESP-IDF component or an Arduino library, with an example that runs it."""
