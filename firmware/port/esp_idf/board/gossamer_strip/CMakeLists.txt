# Addressable LEDs. This is a component of its own, so that only fleets with such a board download led_strip.
idf_component_register(SRCS "gs_strip.c" INCLUDE_DIRS "include" PRIV_REQUIRES led_strip)
