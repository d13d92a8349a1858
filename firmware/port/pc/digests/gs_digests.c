/* The core's CRC-32 and SHA-256, with this processor's instructions for them. A board is built with this file in the
   place of those two, and not with a flag, so that it shares all its other objects with other programs. */
#include "../../native/gs_native_digest.h"

#include "../../../node/base/gs_crc.c"
#include "../../../node/base/gs_sha256.c"
