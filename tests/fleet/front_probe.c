/* Run the front end that a fleet's image names, as a board does. */
#include <stdlib.h>

#include "sensing/gs_front.h"

/* Returns the error of loading the image; *bad_word is that of the fleet's block. */
int probe_front(const uint8_t *image, size_t len, const int16_t *readings, uint32_t oldest, uint8_t *features,
                float *lively, uint32_t *bad_word)
{
    gs_config_t config;
    gs_fleet_config_t fleet;
    gs_err_t err = gs_config_load(&config, image, len, bad_word);
    if (err == GS_OK) {
        err = gs_fleet_config_load(&fleet, &config, bad_word);
    }
    if (err == GS_OK) {
        float *room = malloc(gs_front_room(&fleet) * sizeof *room);
        *lively = gs_front_read(&fleet, readings, oldest, room, features);
        free(room);
    }
    return err;
}
