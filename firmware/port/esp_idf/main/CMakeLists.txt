idf_component_register(SRCS "main.c" "last_panic.c" PRIV_REQUIRES gossamer_node esp_app_format)
target_link_libraries(${COMPONENT_LIB} INTERFACE "-Wl,--wrap=esp_panic_handler")
