// Names gestures, and makes the calls that a line from Serial asks for. It prints one number for each line.
#include <string.h>

int readings, read_ms;

bool readSensor(float *reading) {
  ++readings;
  if (read_ms) delay(read_ms);
  return stub_read_signal(reading, GOSSAMER_CHANNELS, GOSSAMER_RATE_HZ);
}

// Return how many of the calls have stored a lesson.
int teach(int calls, int pause_ms, int last_ms, const char *name) {
  int lessons = 0;
  for (int call = 0; call < calls; call++) {
    lessons += Gossamer.teachLast(last_ms, name);
    delay(pause_ms);
  }
  return lessons;
}

int obey(const char *line) {
  int first, second, third;
  char name[16];
  if (sscanf(line, "teach %d %d %d %15s", &first, &second, &third, name) == 4) return teach(first, second, third, name);
  if (sscanf(line, "doze %d %d", &first, &second) == 2) {
    esp_sleep_enable_timer_wakeup(1000000ull * first);
    esp_light_sleep_start();
    delay(second);
    return 1;
  }
  if (strstr(line, "undo")) return Gossamer.undo();
  if (strstr(line, "forget")) return Gossamer.forget();
  return sscanf(line, "slow %d", &read_ms) == 1 ? 1 : readings;
}

void setup() {
  Gossamer.begin(readSensor);
}

void loop() {
  GossamerAnswer answer;
  if (Gossamer.nextAnswer(answer)) Serial.println(answer.name);
  if (Serial.available()) Serial.printf("%d\n", obey(Serial.readStringUntil('\n').c_str()));
}
