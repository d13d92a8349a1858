/* What the port uses of this header. */
#pragma once

char *esp_app_get_elf_sha256_str(void);
