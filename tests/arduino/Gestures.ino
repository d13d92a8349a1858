// Names gestures. A line from Serial with a period in ms makes it erase a sector that often, as if it saved files.
extern "C" {
#include "esp_partition.h"
}

unsigned period_ms;
unsigned long erased_ms;

bool readSensor(float *reading) {
  return stub_read_signal(reading, GOSSAMER_CHANNELS, GOSSAMER_RATE_HZ);
}

void setup() {
  Gossamer.begin(readSensor);
}

void loop() {
  GossamerAnswer answer;
  if (Gossamer.nextAnswer(answer)) Serial.println(answer.name);
  if (Serial.available()) sscanf(Serial.readStringUntil('\n').c_str(), "%u", &period_ms);
  if (period_ms && millis() - erased_ms >= period_ms) {
    erased_ms = millis();
    const esp_partition_t *other = esp_partition_find_first(ESP_PARTITION_TYPE_ANY, ESP_PARTITION_SUBTYPE_ANY, "app1");
    esp_partition_erase_range(other, 0, 4096);
  }
}
