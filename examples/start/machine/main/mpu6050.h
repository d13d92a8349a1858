/* The accelerometer of an MPU-6050 or MPU-6500, as `open` and `read` of a gossamer_app_t. 1 g is 8192 counts. */
#ifndef MPU6050_H
#define MPU6050_H

#include <stdbool.h>
#include <stdint.h>

bool mpu6050_open(void *ctx);
bool mpu6050_read(void *ctx, int16_t *xyz);

#endif
