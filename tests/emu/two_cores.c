/* Invokes a model from three threads at once, two of them "on core 0", on the input from stdin. Writes their outputs to
   stdout, and to stderr how many tasks were created and how many signals were sent. With an argument, no task can be. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "model.h"

#define CALLERS 3
#define ROUNDS 3

static _Thread_local BaseType_t own_core;
static atomic_int tasks, signals;
static int is_out_of_memory;
static int8_t in[MODEL_IN_COUNT];
static struct caller {
    _Alignas(16) uint8_t arena[MODEL_ARENA_BYTES];
    int8_t out[ROUNDS][MODEL_OUT_COUNT];
    pthread_t thread;
} callers[CALLERS];

BaseType_t xPortGetCoreID(void)
{
    return own_core;
}

UBaseType_t uxTaskPriorityGet(TaskHandle_t task)
{
    return task == NULL;
}

void vTaskPrioritySet(TaskHandle_t task, UBaseType_t priority)
{
    if (task == NULL || priority != 1) {
        abort();
    }
}

void vPortEnterCritical(portMUX_TYPE *lock)
{
    while (__atomic_exchange_n(&lock->owner, 1, __ATOMIC_ACQUIRE)) {
        sched_yield();
    }
}

void vPortExitCritical(portMUX_TYPE *lock)
{
    __atomic_store_n(&lock->owner, 0, __ATOMIC_RELEASE);
}

__typeof__(xTaskCreatePinnedToCore) __real_xTaskCreatePinnedToCore;
__typeof__(xQueueGenericSend) __real_xQueueGenericSend;

BaseType_t __wrap_xTaskCreatePinnedToCore(void (*run)(void *), const char *name, uint32_t stack_bytes, void *argument,
                                          UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    if (is_out_of_memory || core == own_core) {
        return errCOULD_NOT_ALLOCATE_REQUIRED_MEMORY;
    }
    atomic_fetch_add_explicit(&tasks, 1, memory_order_relaxed);
    return __real_xTaskCreatePinnedToCore(run, name, stack_bytes, argument, priority, task, core);
}

BaseType_t __wrap_xQueueGenericSend(QueueHandle_t queue, const void *item, TickType_t ticks, BaseType_t position)
{
    atomic_fetch_add_explicit(&signals, 1, memory_order_relaxed);
    return __real_xQueueGenericSend(queue, item, ticks, position);
}

static void *call(void *argument)
{
    struct caller *caller = argument;
    own_core = (caller - callers) % 2 != 0;
    for (int round = 0; round < ROUNDS; ++round) {
        model_invoke(in, caller->out[round], caller->arena);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    (void)argv;
    is_out_of_memory = argc > 1;
    if (fread(in, sizeof in, 1, stdin) != 1) {
        return 1;
    }
    for (int i = 0; i < CALLERS; ++i) {
        pthread_create(&callers[i].thread, NULL, call, &callers[i]);
    }
    for (int i = 0; i < CALLERS; ++i) {
        pthread_join(callers[i].thread, NULL);
        fwrite(callers[i].out, sizeof callers[i].out, 1, stdout);
    }
    fprintf(stderr, "%d %d\n", tasks, signals);
    return 0;
}
