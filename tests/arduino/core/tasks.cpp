// FreeRTOS's tasks in virtual time. Each core runs its most urgent task. Code takes no time, unless it calls chip_compute.
#include <ucontext.h>

#include <vector>

#include "parts.h"

extern "C" {
#include "esp_timer.h"
}

constexpr int64_t TICK_US = 1000000 / configTICK_RATE_HZ;
constexpr size_t STACK_BYTES = 256 * 1024;

struct tskTaskControlBlock {
    bool is_ready() const
    {
        return due_us <= chip->now_us || (holds && holds(awaited));
    }

    // Tasks of one priority share the core, so a computation does not hold up the others.
    bool precedes(const tskTaskControlBlock &other) const
    {
        return priority != other.priority ? priority > other.priority : work_us < other.work_us;
    }

    TaskFunction_t code;
    void *argument;
    unsigned priority;
    int core;
    int64_t due_us = 0;
    bool (*holds)(void *) = nullptr;
    void *awaited = nullptr;
    int64_t work_us = 0;
    uint32_t notices = 0;
    ucontext_t context = {};
};

static std::vector<TaskHandle_t> all;
static TaskHandle_t current;
static int64_t began_us;

static void pass(int64_t us)
{
    chip->now_us += us;
    chip->awake_us += us;
    chip->radio_us += wifi::is_on() ? us : 0;
}

// Let time pass until a task has code to run, and return that task.
static TaskHandle_t await_next()
{
    for (;;) {
        TaskHandle_t running[2] = {};
        int64_t next_us = NEVER;
        for (TaskHandle_t task : all) {
            TaskHandle_t &first = running[task->core];
            if (!task->is_ready()) {
                next_us = std::min(next_us, task->due_us);
            } else if (!first || task->precedes(*first)) {
                first = task;
            }
        }
        for (TaskHandle_t task : running) {
            if (task && !task->work_us && room::allows(chip->now_us)) {
                return task;
            }
            next_us = task ? std::min(next_us, chip->now_us + task->work_us) : next_us;
        }
        const bool ends_turn = !room::allows(next_us);
        if (ends_turn) {
            room::end_turn(next_us);
            next_us = std::max(chip->now_us, std::min(next_us, room::await_turn()));
        }
        const int64_t us = next_us - chip->now_us;
        for (TaskHandle_t task : running) {
            if (task) {
                task->work_us -= us;
                chip->compute_us += us;
            }
        }
        pass(us);
        if (ends_turn) {
            room::take_news();
        }
    }
}

void tasks::run()
{
    began_us = chip->now_us + chip->boot_us;
    current = await_next();
    setcontext(&current->context);
}

void tasks::yield()
{
    const TaskHandle_t previous = current;
    current = await_next();
    if (current != previous) {
        swapcontext(&previous->context, &current->context);
    }
}

bool tasks::await(int64_t due_us, bool (*holds)(void *), void *argument)
{
    current->due_us = due_us;
    current->holds = holds;
    current->awaited = argument;
    if (!current->is_ready()) {
        yield();
    }
    current->due_us = 0;
    return holds && holds(argument);
}

void tasks::stall(int64_t us)
{
    uart::catch_up(false);
    pass(us);
    uart::catch_up(true);
}

int64_t tasks::after(TickType_t ticks)
{
    return ticks == portMAX_DELAY ? NEVER : began_us + (esp_timer_get_time() / TICK_US + ticks) * TICK_US;
}

void chip_compute(int64_t us)
{
    current->work_us = us;
    tasks::yield();
}

static void enter_task()
{
    current->code(current->argument);
    stub_fail("a task has returned");
}

BaseType_t xTaskCreatePinnedToCore(TaskFunction_t code, const char *, uint32_t, void *argument, UBaseType_t priority,
                                   TaskHandle_t *created, BaseType_t core)
{
    require(core != tasks::LOOP_CORE || priority >= tasks::LOOP_PRIORITY,
            "a loop() without a delay would starve this task");
    const TaskHandle_t task = new tskTaskControlBlock{code, argument, priority, core != 0 && chip->cores > 1};
    getcontext(&task->context);
    task->context.uc_stack.ss_sp = malloc(STACK_BYTES);
    task->context.uc_stack.ss_size = STACK_BYTES;
    makecontext(&task->context, enter_task, 0);
    all.push_back(task);
    if (created) {
        *created = task;
    }
    return pdPASS;
}

void vTaskDelete(TaskHandle_t task)
{
    require(!task, "a task can only delete itself here");
    tasks::await(NEVER);
}

void vTaskDelay(TickType_t ticks)
{
    tasks::await(tasks::after(ticks));
}

int64_t esp_timer_get_time()
{
    return chip->now_us - began_us;
}

TickType_t xTaskGetTickCount()
{
    return static_cast<TickType_t>(esp_timer_get_time() / TICK_US);
}

TaskHandle_t xTaskGetCurrentTaskHandle()
{
    return current;
}

BaseType_t xPortGetCoreID()
{
    return current->core;
}

UBaseType_t uxTaskPriorityGet(TaskHandle_t task)
{
    return (task ? task : current)->priority;
}

BaseType_t xTaskGenericNotify(TaskHandle_t task, UBaseType_t, uint32_t, eNotifyAction, uint32_t *)
{
    ++task->notices;
    return pdPASS;
}

uint32_t ulTaskGenericNotifyTake(UBaseType_t, BaseType_t clears, TickType_t ticks)
{
    const auto has_notice = [](void *task) { return static_cast<TaskHandle_t>(task)->notices > 0; };
    tasks::await(tasks::after(ticks), has_notice, current);
    const uint32_t notices = current->notices;
    current->notices = clears || !notices ? 0 : notices - 1;
    return notices;
}
