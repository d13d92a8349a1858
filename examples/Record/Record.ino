// Prints a sensor's readings. Close the serial monitor, and save them with: gossamer board monitor --save punch.csv
#include <Wire.h>

// The sensor is on the board's default I2C pins, unless one of them is a C3's BOOT button.
#ifdef CONFIG_IDF_TARGET_ESP32C3
const bool NEEDS_OTHER_PINS = SDA == BOOT_PIN || SCL == BOOT_PIN;
#else
const bool NEEDS_OTHER_PINS = false;
#endif
const int SENSOR_SDA = NEEDS_OTHER_PINS ? 6 : SDA;
const int SENSOR_SCL = NEEDS_OTHER_PINS ? 7 : SCL;

// This reads an MPU-6050, in g and degrees per second.
// For another sensor, change it in the same way in the sketch that records and in the fleet's.
bool readSensor(float *channels) {
  const uint8_t address = 0x68;
  static bool isReady = false;
  if (!isReady) {
    Wire.begin(SENSOR_SDA, SENSOR_SCL);
    // Wake it, filter at 21 Hz, and choose ranges of 2000 degrees per second and 16 g.
    const uint8_t settings[][2] = {{0x6B, 0x01}, {0x1A, 0x04}, {0x1B, 0x18}, {0x1C, 0x18}};
    for (const uint8_t *setting : settings) {
      Wire.beginTransmission(address);
      Wire.write(setting, 2);
      if (Wire.endTransmission() != 0) return false;
    }
  }
  uint8_t bytes[14], zeros[14] = {};  // After losing its power, the sensor sleeps and answers with zeros.
  Wire.beginTransmission(address);
  Wire.write(0x3B);
  isReady = Wire.endTransmission(false) == 0 && Wire.requestFrom(address, sizeof bytes) == sizeof bytes &&
            Wire.readBytes(bytes, sizeof bytes) == sizeof bytes && memcmp(bytes, zeros, sizeof bytes) != 0;
  if (!isReady) return false;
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
    Serial.printf("connect the sensor's SDA to pin %d, and its SCL to pin %d\n", SENSOR_SDA, SENSOR_SCL);
    return;
  }
  Serial.printf("ms:%lu", ms);
  for (int i = 0; i < CHANNELS; i++) Serial.printf(",%s:%.3f", NAMES[i], channels[i]);
  Serial.println("");
}
