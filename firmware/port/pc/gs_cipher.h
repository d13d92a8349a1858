/* AES-256-GCM from the system's OpenSSL, which spares a board one exchange with the twin for each sealed frame. */
#ifndef GS_CIPHER_H
#define GS_CIPHER_H

#include <stdbool.h>

#include "gs_fleet.h"

/* Load the library on the first call; returns false if this system has none. */
bool gs_cipher_is_there(void);

/* Do a job, after gs_cipher_is_there has returned true. If the tag is wrong, this clears the output and returns false. */
bool gs_cipher_run(const gs_aead_t *job);

#endif
