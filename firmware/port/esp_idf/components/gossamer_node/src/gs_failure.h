/* Why a step has failed, for a caller that decides whether the board can go on. */
#ifndef GS_FAILURE_H
#define GS_FAILURE_H

#include <stdbool.h>

#include "esp_err.h"

/* The two texts that gs_refuse takes. */
typedef struct {
    const char *what;
    const char *mend;
} gs_failure_t;

/* Return whether a step of the radio's start went well, and otherwise fill `failure` in. */
static inline bool gs_succeeds(esp_err_t err, const char *what, gs_failure_t *failure)
{
    if (err != ESP_OK) {
        failure->what = what;
        failure->mend = err == ESP_ERR_NO_MEM ? "leave Wi-Fi 70 kB of free heap" : esp_err_to_name(err);
    }
    return err == ESP_OK;
}

#endif
