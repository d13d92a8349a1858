#include "gs_crc.h"

/* A nibble at a time: 64 bytes of table instead of 1 KiB. Entry n is n shifted through four bits of 0xEDB88320. */
static const uint32_t table[16] = {
    0x00000000u, 0x1db71064u, 0x3b6e20c8u, 0x26d930acu, 0x76dc4190u, 0x6b6b51f4u, 0x4db26158u, 0x5005713cu,
    0xedb88320u, 0xf00f9344u, 0xd6d6a3e8u, 0xcb61b38cu, 0x9b64c2b0u, 0x86d3d2d4u, 0xa00ae278u, 0xbdbdf21cu,
};

uint32_t gs_crc32(uint32_t crc, const void *data, size_t len)
{
    const uint8_t *bytes = data;
    crc = ~crc;
#ifdef GS_CRC32_BULK /* a port may have instructions for most of the bytes; it tells how many */
    const size_t done = GS_CRC32_BULK(&crc, bytes, len);
    bytes += done;
    len -= done;
#endif
    for (size_t i = 0; i < len; ++i) {
        crc ^= bytes[i];
        crc = crc >> 4 ^ table[crc & 15];
        crc = crc >> 4 ^ table[crc & 15];
    }
    return ~crc;
}
