# Audio codecs. This is a component of its own, so that only fleets with such a board download esp_codec_dev.
idf_component_register(SRCS "gs_codec.c" INCLUDE_DIRS "include" REQUIRES esp_driver_i2c PRIV_REQUIRES esp_codec_dev)
