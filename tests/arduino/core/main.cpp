// The stand-in for arduino-esp32: starts, deep sleep and the loop. Each start is a child process, so it has fresh memory.
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "parts.h"
#include "psa/crypto.h"

extern "C" {
#include "esp_log.h"
}

constexpr int64_t SHORTEST_LOOP_US = 100;
constexpr int64_t IDLE_LOOP_US = 10000;
constexpr size_t RTC_BYTES = 8192;

extern char __start_rtc_data[] __attribute__((weak)), __stop_rtc_data[] __attribute__((weak));

chip_t *chip;
static void *rtc_memory;
static int64_t sleep_us = NEVER;

static void run_sketch(void *)
{
    chip_compute(chip->boot_us);
    setup();
    for (;;) {
        const int64_t began_us = chip->now_us;
        loop();
        if (chip->now_us == began_us) { // A loop that only polls would stop the clock.
            tasks::await(began_us + (Serial.available() ? SHORTEST_LOOP_US : IDLE_LOOP_US));
        }
    }
}

static void boot()
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int64_t now_us = room::await_turn();
    chip->now_us = std::max(chip->now_us, now_us);
    ++chip->boots;
    if (chip->reset_reason == ESP_RST_DEEPSLEEP && __start_rtc_data) {
        memcpy(__start_rtc_data, rtc_memory, __stop_rtc_data - __start_rtc_data);
    }
    room::take_news();
    xTaskCreatePinnedToCore(run_sketch, "loop", 0, nullptr, tasks::LOOP_PRIORITY, nullptr, tasks::LOOP_CORE);
    tasks::run();
}

int main()
{
    const int file = open(stub_environment("STUB_CHIP"), O_RDWR);
    chip = static_cast<chip_t *>(mmap(nullptr, sizeof *chip, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0));
    rtc_memory = mmap(nullptr, RTC_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(chip != MAP_FAILED && rtc_memory != MAP_FAILED, "the chip's memory cannot be mapped");
    psa_crypto_init(); // This saves each start the time.
    int status = 0;
    while (status == 0) {
        if (fork() == 0) {
            boot();
        }
        require(wait(&status) > 0, "the board cannot start");
    }
    stub_fail(WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "the board has stopped");
}

void stub_fail(const char *what)
{
    chip_report("fault", 0, what, strlen(what));
    fflush(stdout);
    _exit(EXIT_FAILURE);
}

const char *stub_environment(const char *name)
{
    require(getenv(name), name);
    return getenv(name);
}

// Arduino's builds drop ESP-IDF's log.
void gs_pc_log(char, const char *, const char *, ...)
{
}

esp_log_level_t esp_log_level_get(const char *)
{
    return ESP_LOG_NONE;
}

void esp_log_level_set(const char *, esp_log_level_t)
{
}

const char *esp_err_to_name(esp_err_t code)
{
    static char name[16];
    snprintf(name, sizeof name, "0x%x", code);
    return name;
}

unsigned long millis()
{
    return xTaskGetTickCount();
}

void delay(uint32_t ms)
{
    vTaskDelay(ms);
}

esp_reset_reason_t esp_reset_reason()
{
    return static_cast<esp_reset_reason_t>(chip->reset_reason);
}

void esp_restart()
{
    room::power_down(ESP_RST_SW, chip->now_us);
}

esp_err_t esp_sleep_enable_timer_wakeup(uint64_t time_in_us)
{
    sleep_us = time_in_us;
    return ESP_OK;
}

// No task runs, but the clock goes on.
esp_err_t esp_light_sleep_start()
{
    tasks::stall(sleep_us);
    return ESP_OK;
}

void esp_deep_sleep_start()
{
    if (__start_rtc_data) {
        memcpy(rtc_memory, __start_rtc_data, __stop_rtc_data - __start_rtc_data);
    }
    room::power_down(ESP_RST_DEEPSLEEP, sleep_us == NEVER ? NEVER : chip->now_us + sleep_us);
}

void esp_deep_sleep(uint64_t time_in_us)
{
    esp_sleep_enable_timer_wakeup(time_in_us);
    esp_deep_sleep_start();
}
