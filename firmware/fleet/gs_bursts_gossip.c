/* The messages of bursts are in gs_bursts_radio.c, and the choice of their receivers is in gossip/.
   This file remains because the file lists of earlier releases name it. */
#include "gs_bursts.h"
