/* The driver of the accelerometer, an MPU-6050. It delivers x, y and z at 100 Hz, and 1 g is 16384 counts. */
#ifndef SENSOR_H
#define SENSOR_H

#include "gossamer.h"

/* Set the application's callbacks that open and read the sensor. */
void sensor_attach(gossamer_app_t *app);

#endif
