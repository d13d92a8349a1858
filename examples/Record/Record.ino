// Prints a sensor's readings. Close the serial monitor, and save them with: gossamer board monitor --save punch.csv
#include <Wire.h>

// This reads an MPU-6050 on the board's default I2C pins, in g and degrees per second.
// Change it for another sensor, and use the same function in the fleet's sketch.
bool readSensor(float *channels) {
  const uint8_t address = 0x68;
  static bool isReady = false;
  if (!isReady) {
    Wire.begin();
    // Wake it, filter at 21 Hz, and choose ranges of 2000 degrees per second and 16 g.
    const uint8_t settings[][2] = {{0x6B, 0x01}, {0x1A, 0x04}, {0x1B, 0x18}, {0x1C, 0x18}};
    for (const uint8_t *setting : settings) {
      Wire.beginTransmission(address);
      Wire.write(setting, 2);
      if (Wire.endTransmission() != 0) return false;
    }
  }
  uint8_t bytes[14];
  Wire.beginTransmission(address);
  Wire.write(0x3B);
  isReady = Wire.endTransmission(false) == 0 && Wire.requestFrom(address, sizeof bytes) == sizeof bytes;
  if (!isReady) return false;
  Wire.readBytes(bytes, sizeof bytes);
  for (int i = 0; i < 3; i++) {
    channels[i] = int16_t(bytes[2 * i] << 8 | bytes[2 * i + 1]) / 2048.0f;
    channels[3 + i] = int16_t(bytes[2 * i + 8] << 8 | bytes[2 * i + 9]) / 16.4f;
  }
  return true;
}

const char *const NAMES[] = {"ax", "ay", "az", "gx", "gy", "gz"};
const int CHANNELS = sizeof NAMES / sizeof *NAMES;
const unsigned long PERIOD_MS = 20;

void setup() {
  Serial.begin(115200);
}

void loop() {
  delay(PERIOD_MS - millis() % PERIOD_MS);
  const unsigned long ms = millis();
  float channels[CHANNELS];
  if (!readSensor(channels)) {
    Serial.println("the sensor does not answer; check its wires");
    return;
  }
  Serial.printf("ms:%lu", ms);
  for (int i = 0; i < CHANNELS; i++) Serial.printf(",%s:%.3f", NAMES[i], channels[i]);
  Serial.println("");
}
