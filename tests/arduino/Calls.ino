// Makes one call for each line from Serial, and prints one line with its result.
// A line is a command, a space and its argument. The built-in rows have two features.
#include <math.h>
#include <stdlib.h>
#include <string.h>

extern "C" {
#include "esp_now.h"
#include "esp_wifi.h"
#include "gossamer/gs_sketch.h"
}

#ifdef GOSSAMER_FEATURES
// Teach a row of a table, or tell whether the board names its class.
static bool use_row(const char *text, bool teaches) {
  float row[GOSSAMER_FEATURES];
  for (float &value : row) {
    value = atof(text);
    text = strchr(text, ',') + 1;
  }
  return teaches ? Gossamer.teach(row, text) : strcmp(Gossamer.predict(row).name, text) == 0;
}
#else
static bool read_level(int16_t *level) {
  *level = analogRead(STUB_ADC1_FIRST);
  return true;
}
#endif

static void print_packet(const uint8_t *mac, const uint8_t *data, size_t len) {
  Serial.printf("from %02x: %d bytes, first %d\n", mac[5], int(len), data[0]);
}

static bool take_callback() {
  const auto ignore = [](const esp_now_recv_info_t *, const uint8_t *, int) {};
  return WiFi.enableSTA(true) && esp_now_init() == ESP_OK && esp_now_register_recv_cb(ignore) == ESP_OK;
}

static int call(const char *command, const char *argument) {
  const float row[] = {10, 20}, other[] = {90, 5}, broken[] = {10, NAN}, far[] = {1e9, 20}, wide[] = {1, 2, 3};
  const int16_t readings[] = {1, 2};
  const int number = atoi(argument);
  const auto is = [command](const char *name) { return strcmp(command, name) == 0; };
#ifdef GOSSAMER_FEATURES
  if (is("row") || is("knows")) return use_row(argument, is("row"));
#else
  if (is("sense")) return Gossamer.begin(read_level);
  if (is("teach-last")) return Gossamer.teachLast(1000, argument);
#endif
  if (is("begin")) return Gossamer.begin();
  if (is("teach")) return Gossamer.teach(row, argument);
  if (is("teach-number")) return Gossamer.teach(row, number);
  if (is("teach-other")) return Gossamer.teach(other, number);
  if (is("teach-nan")) return Gossamer.teach(broken, 0);
  if (is("teach-far")) return Gossamer.teach(far, 0);
  if (is("teach-wide")) return Gossamer.teach(wide, 0);
  if (is("predict")) return Gossamer.predict(row).label;
  if (is("predict-other")) return Gossamer.predict(other).label;
  if (is("predict-nan")) return Gossamer.predict(broken).known;
  if (is("feed")) return Gossamer.feed(readings, 1);
  if (is("undo")) return Gossamer.undo();
  if (is("forget")) return Gossamer.forget();
  if (is("forget-board")) return Gossamer.forget(number);
  if (is("peers")) return Gossamer.peers();
  if (is("samples")) return Gossamer.samples();
  if (is("off")) return WiFi.mode(WIFI_MODE_NULL);
  if (is("sync")) return Gossamer.sync();
  if (is("sync-within")) return Gossamer.sync(number).end;
  if (is("on")) return WiFi.mode(WIFI_MODE_STA);
  if (is("stop")) return esp_wifi_stop() == ESP_OK;
  if (is("start")) return esp_wifi_start() == ESP_OK;
  if (is("joined")) return WiFi.isConnected();
  if (is("take-callback")) return take_callback();
  if (is("take-send-callback")) return esp_now_register_send_cb([](auto, auto) {}) == ESP_OK;
  if (is("doze")) return esp_sleep_enable_timer_wakeup(1000ull * number) == ESP_OK && esp_light_sleep_start() == ESP_OK;
  if (is("allocate")) return heap_caps_malloc(number, MALLOC_CAP_INTERNAL) != nullptr;
  if (is("heap")) return heap_caps_get_free_size(MALLOC_CAP_INTERNAL);
  if (is("number")) Gossamer.setNumber(number);
  else if (is("channel")) Gossamer.setChannel(number);
  else if (is("power")) Gossamer.setPower(number);
  else if (is("join")) WiFi.begin("home", "secret");
  else if (is("battery")) Gossamer.keepRadioOff();
  else if (is("on-packet")) Gossamer.onPacket(print_packet);
  else if (is("say")) gs_sketch_say("%s", argument);
  else if (is("wait")) delay(number);
  else if (!is("sleep")) abort();
  return 1;
}

void setup() {}

// No time passes between lines that were typed together.
void loop() {
  for (;;) {
    char command[32] = "", argument[1024] = "";
    sscanf(Serial.readStringUntil('\n').c_str(), "%31s %1023[^\r]", command, argument);
    Serial.printf("%d\n", call(command, argument));
    if (strcmp(command, "sleep") == 0) esp_deep_sleep_start();
  }
}
