/* An MPU-6050 or MPU-6500 at 1 kHz, as `open` and `read_block` of a gossamer_app_t. 1 g is 2048 counts. */
#ifndef MPU6050_H
#define MPU6050_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

bool mpu6050_open(void *ctx);
int mpu6050_read(void *ctx, int16_t *xyz, size_t most);

#endif
