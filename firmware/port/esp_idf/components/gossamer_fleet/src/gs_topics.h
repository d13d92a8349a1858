/* Frames between the boards of a fleet over MQTT (docs/fleets/fleets.md): what is lost is lost, nothing is kept.

       gossamer/FLEET/to/M/from/N   frames of board N for board M
       gossamer/FLEET/to/all/from/N frames of board N for all boards
       gossamer/FLEET/here/N        board N is there: its last HERE, retained; emptied when it is gone. Its frames for all
                                    boards go here too, not retained, until the broker has returned one on the topic above
       gossamer/FLEET/tell/N, do/N  frames of board N for its owner, and of the owner for it
       gossamer/FLEET/state/N       how it is, as JSON, retained unless it reports a trigger
       gossamer/FLEET/label/N       "CLASS MS": what its last milliseconds were; "undo"; "normal MS"; "forget BOARD" */
#ifndef GS_TOPICS_H
#define GS_TOPICS_H

#include <stddef.h>
#include <stdint.h>

#include "gs_fleet.h"
#include "gs_settings.h"

/* Join the network and connect, and connect again, for as long as the board runs. What comes is posted to the inbox. Does not
   return before there is a network; refuses what can never be. */
void gs_topics_open(const gs_settings_t *settings, uint16_t board, uint32_t mtu, bool takes_labels);

/* Send a frame, to the board that it names, to the owner, or to all; it is lost where the broker is away. */
void gs_topics_send(const uint8_t *frame, size_t len);

/* Publish how the board is. `classes_crc` is of the image's block CLASSES: it says what the classes' numbers mean. */
void gs_topics_show(const gs_status_t *status, uint32_t classes_crc);

/* Publish it once more, with the class that was just recognized. It is lost while there is no connection. */
void gs_topics_trigger(const gs_status_t *status, uint32_t classes_crc, uint8_t label);

#endif
