#include "gs_clock.h"

#include "esp_attr.h"
#include "freertos/semphr.h"
#include "gs_console.h"
#include "gs_devices.h"
#include "gs_host.h"
#include "gs_margins.h"
#include "gs_player.h"
#include "gs_watchdogs.h"
#include "rtos/gs_turns.h"

#define KEEPER_STACK_BYTES 3072u
#define KEEPER_PRIORITY (configMAX_PRIORITIES - 2)
#define FREE_POLLS 10000u  /* So many take no time within one turn. */
#define YIELDS_MAX 100000u /* Waits of no length in a row. */

/* In the emulator's time: how often the keeper looks at the task whose turn it is, and after how many looks it acts. */
#define LOOK_MS 100u
#define BLOCKED_LOOKS 5u
#define BUSY_LOOKS 60u /* The task watchdog fires before, on the cores that it watches. */

#define NEVER_WAITS "never waits; call vTaskDelay with at least one tick in its loop"

typedef struct {
    gs_turn_t turn; /* It is the first field. Without a handle, the place is free. */
    TaskFunction_t run;
    void *arg;
    uint32_t yields;
    bool dozes;
    SemaphoreHandle_t go;
    StaticSemaphore_t go_memory;
} task_t;

static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED;
static task_t tasks[GS_CLOCK_TASKS];
static task_t *current; /* NULL: it is the keeper's turn. */
static TaskHandle_t keeper;
static uint32_t turns;
static uint32_t polls;
static uint64_t now_us;
static uint64_t ahead_us; /* The running task is so far ahead of the others. */
static uint64_t until_us; /* No task that is due later gets a turn. */

IRAM_ATTR uint64_t gs_clock_now_us(void)
{
    return now_us;
}

IRAM_ATTR void gs_clock_poll(void)
{
    if (++polls > FREE_POLLS) {
        ++now_us;
    }
}

static task_t *find(TaskHandle_t handle)
{
    for (task_t *task = tasks; task < tasks + GS_CLOCK_TASKS; ++task) {
        if (task->turn.handle == handle) {
            return task;
        }
    }
    return NULL;
}

bool gs_clock_has_caller(void)
{
    return !xPortInIsrContext() && xTaskGetSchedulerState() == taskSCHEDULER_RUNNING &&
           find(xTaskGetCurrentTaskHandle());
}

/* Give the turn to the next task, or else to the keeper. */
static void pass_turn(void)
{
    portENTER_CRITICAL(&lock);
    task_t *const next = (task_t *)gs_turns_next(&now_us, until_us);
    current = next;
    polls = 0;
    ahead_us = 0;
    ++turns;
    portEXIT_CRITICAL(&lock);
    if (next) {
        (void)xSemaphoreGive(next->go);
    } else {
        (void)xTaskNotifyGive(keeper);
    }
}

/* A task that blocked in a driver has lost its turn meanwhile, and only joins the others again. */
static void wait_for_turn(task_t *own, const gs_wait_t *wait)
{
    gs_margins_end_turn(own->turn.handle);
    portENTER_CRITICAL(&lock);
    const bool has_turn = current == own;
    own->turn.wait = *wait;
    ++turns;
    portEXIT_CRITICAL(&lock);
    if (has_turn) {
        pass_turn();
    }
    (void)xSemaphoreTake(own->go, portMAX_DELAY);
}

void gs_turn_wait(gs_wait_t wait)
{
    task_t *const own = find(xTaskGetCurrentTaskHandle());
    const uint64_t began_us = now_us;
    wait_for_turn(own, &wait);
    own->yields = now_us > began_us ? 0 : own->yields + 1;
}

void gs_clock_sleep_until_us(uint64_t us)
{
    task_t *const own = find(xTaskGetCurrentTaskHandle());
    own->yields = us > now_us ? 0 : own->yields + 1;
    wait_for_turn(own, &(gs_wait_t){.due_us = us > now_us ? us : now_us + 1});
}

void gs_port_run_ahead_to_us(uint64_t us)
{
    if (!gs_clock_has_caller()) {
        return;
    }
    ahead_us += us - now_us;
    now_us = us;
}

void gs_port_let_others_catch_up(void)
{
    if (ahead_us > 0 && gs_clock_has_caller()) {
        now_us -= ahead_us;
        gs_clock_sleep_until_us(now_us + ahead_us);
    }
}

bool gs_clock_doze_until_us(uint64_t us)
{
    task_t *const own = find(xTaskGetCurrentTaskHandle());
    own->dozes = true;
    gs_clock_sleep_until_us(us);
    const bool has_slept = own->dozes;
    own->dozes = false;
    return has_slept;
}

gs_turn_t *gs_turn_own(void)
{
    return xPortInIsrContext() ? NULL : (gs_turn_t *)find(xTaskGetCurrentTaskHandle());
}

bool gs_turn_is_held(void)
{
    return !xPortCanYield() || xTaskGetSchedulerState() != taskSCHEDULER_RUNNING;
}

void gs_turn_spend_us(uint32_t us)
{
    now_us += us;
}

_Noreturn void gs_turn_fail(const char *what)
{
    gs_host_fail(pcTaskGetName(NULL), what);
}

/* --- starting and ending ------------------------------------------------------------------------------------------ */

static void enter(task_t *task, TaskHandle_t handle, uint32_t stack_bytes)
{
    gs_margins_add(handle, stack_bytes);
    portENTER_CRITICAL(&lock);
    task->turn.handle = handle;
    gs_turns_add(&task->turn);
    portEXIT_CRITICAL(&lock);
}

static task_t *prepare(TaskFunction_t run, void *arg)
{
    task_t *const task = find(NULL);
    if (!task) {
        gs_host_fail(pcTaskGetName(NULL), "starts more than the 32 tasks that an emulated board can have");
    }
    *task = (task_t){.turn = {.wait.due_us = now_us, .priority = 1}, .run = run, .arg = arg};
    task->go = xSemaphoreCreateBinaryStatic(&task->go_memory);
    return task;
}

static void run_in_turn(void *arg)
{
    task_t *const task = arg;
    (void)xSemaphoreTake(task->go, portMAX_DELAY);
    task->run(task->arg);
}

TaskHandle_t gs_clock_start(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                            BaseType_t core, StackType_t *stack, StaticTask_t *control)
{
    task_t *const task = prepare(run, arg);
    TaskHandle_t handle = NULL;
    if (stack) {
        handle = xTaskCreateStaticPinnedToCore(run_in_turn, name, stack_bytes, task, priority, stack, control, core);
    } else {
        (void)xTaskCreatePinnedToCore(run_in_turn, name, stack_bytes, task, priority, &handle, core);
    }
    if (handle) {
        enter(task, handle, stack_bytes);
    }
    return handle;
}

void gs_clock_end(TaskHandle_t handle)
{
    task_t *const task = find(handle);
    if (task) {
        gs_margins_remove(handle);
        portENTER_CRITICAL(&lock);
        gs_turns_remove(&task->turn);
        portEXIT_CRITICAL(&lock);
        if (current == task) {
            pass_turn();
        }
    }
}

void gs_turn_delete(TaskHandle_t handle)
{
    gs_clock_end(handle);
    vTaskDelete(handle);
}

/* rtos/gs_turns.h has other names for these. */
__typeof__(gs_clock_now_us) gs_turn_now_us __attribute__((alias("gs_clock_now_us")));
__typeof__(gs_clock_poll) gs_turn_poll __attribute__((alias("gs_clock_poll")));
__typeof__(gs_clock_sleep_until_us) gs_turn_sleep_until_us __attribute__((alias("gs_clock_sleep_until_us")));
__typeof__(gs_clock_start) gs_turn_start __attribute__((alias("gs_clock_start")));

/* --- the keeper, which talks to the PC and watches the turns ------------------------------------------------------ */

static void wake_dozers(void)
{
    for (task_t *task = tasks; task < tasks + GS_CLOCK_TASKS; ++task) {
        if (task->turn.handle && task->dozes) {
            task->dozes = false;
            task->turn.wait.due_us = until_us;
        }
    }
}

static void wait_for_go(void)
{
    uint8_t data[GS_HOST_MESSAGE_BYTES];
    for (char kind; (kind = gs_host_get(data)) != GS_LINE_GO;) {
        if (kind == GS_LINE_TRACE) {
            gs_player_open((const char *)data);
            wake_dozers();
        } else if (kind == GS_LINE_KEY) {
            gs_console_type(gs_line_read_key(data).key);
        } else if (kind == GS_LINE_DEVICE) {
            gs_devices_set_state(gs_line_read_device(data).is_unplugged, gs_line_read_device(data).is_stalled);
        } else if (kind == GS_LINE_HOLD) {
            const gs_line_hold_t hold = gs_line_read_hold(data);
            gs_player_hold(hold.pin, hold.is_held, hold.is_high);
        }
    }
    until_us = 1000 * (uint64_t)gs_line_read_go(data).until_ms;
}

static void check_yields(void)
{
    for (const task_t *task = tasks; task < tasks + GS_CLOCK_TASKS; ++task) {
        if (task->turn.handle && task->yields > YIELDS_MAX) {
            gs_host_fail(pcTaskGetName(task->turn.handle), NEVER_WAITS);
        }
    }
}

/* Return when no task is due any more. */
static void watch_turns(void)
{
    uint32_t seen = turns;
    uint32_t blocked_looks = 0;
    uint32_t busy_looks = 0;
    while (!ulTaskNotifyTake(pdTRUE, pdMS_TO_TICKS(LOOK_MS))) {
        const task_t *const task = current;
        check_yields();
        if (seen != turns || !task || !task->turn.handle) {
            seen = turns;
            blocked_looks = 0;
            busy_looks = 0;
        } else if (eTaskGetState(task->turn.handle) <= eReady) {
            blocked_looks = 0;
            if (++busy_looks == BUSY_LOOKS) {
                gs_host_fail(pcTaskGetName(task->turn.handle), NEVER_WAITS);
            }
        } else if (++blocked_looks == BLOCKED_LOOKS) {
            pass_turn(); /* It waits in a driver, for something that may never come. */
        }
    }
}

static void keep_time(void *arg)
{
    (void)arg;
    keeper = xTaskGetCurrentTaskHandle();
    for (;;) {
        gs_turns_resume_at(until_us);
        wait_for_go();
        gs_watchdogs_update();
        pass_turn();
        watch_turns();
        check_yields();
        vTaskDelay(1); /* The idle tasks feed the watchdog, and free the stacks of deleted tasks. */
        gs_margins_check();
        gs_clock_on_pause();
        gs_line_put(GS_LINE_PAUSE, "", 0);
    }
}

void gs_clock_begin(uint32_t ms)
{
    now_us = 1000 * (uint64_t)ms;
    until_us = now_us;
    task_t *const task = prepare(NULL, NULL);
    enter(task, xTaskGetCurrentTaskHandle(), CONFIG_ESP_MAIN_TASK_STACK_SIZE);
    gs_turns_rank(&task->turn, uxTaskPriorityGet(NULL), xPortGetCoreID());
    if (xTaskCreatePinnedToCore(keep_time, "keeper", KEEPER_STACK_BYTES, NULL, KEEPER_PRIORITY, NULL, 0) != pdPASS) {
        gs_host_fail("main", "starts with no free heap");
    }
    (void)xSemaphoreTake(task->go, portMAX_DELAY);
}
