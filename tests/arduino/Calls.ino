// Makes one call for each line from Serial, and prints one line with its result. The fleet has two features.
// A line is a command, a space and its argument.
#include <math.h>
#include <stdlib.h>
#include <string.h>

static int call(const char *command, const char *argument) {
  const float row[] = {10, 20}, other[] = {90, 5}, broken[] = {10, NAN}, far[] = {1e9, 20}, wide[] = {1, 2, 3};
  const int16_t readings[] = {1, 2};
  const int number = atoi(argument);
  const auto is = [command](const char *name) { return strcmp(command, name) == 0; };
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
  if (is("number")) Gossamer.setNumber(number);
  if (is("channel")) Gossamer.setChannel(number);
  if (is("power")) Gossamer.setPower(number);
  if (is("join")) WiFi.begin("home", "secret");
  return 1;
}

void setup() {}

void loop() {
  if (!Serial.available()) return;
  String line = Serial.readStringUntil('\n');
  line.trim();
  char command[32] = "", argument[32] = "";
  sscanf(line.c_str(), "%31s %31s", command, argument);
  Serial.printf("%d\n", call(command, argument));
}
