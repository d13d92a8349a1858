/* Invokes a model from three threads at once, two of them "on core 0", on the input from stdin. Writes their outputs to
   stdout, and to stderr how many tasks were created and how many signals were sent. With an argument, no task can be. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "model.h"

#define CALLERS 3
#define ROUNDS 3

struct task {
    void (*run)(void *);
    void *argument;
};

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

static void *run_task(void *task)
{
    ((TaskHandle_t)task)->run(((TaskHandle_t)task)->argument);
    return NULL;
}

BaseType_t xTaskCreatePinnedToCore(void (*run)(void *), const char *name, uint32_t stack_bytes, void *argument,
                                   UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    static struct task made[2];
    pthread_t thread;
    (void)name, (void)stack_bytes, (void)priority;
    if (is_out_of_memory || core == own_core) {
        return -1;
    }
    made[core] = (struct task){run, argument};
    *task = &made[core];
    atomic_fetch_add_explicit(&tasks, 1, memory_order_relaxed);
    return pthread_create(&thread, NULL, run_task, *task) == 0 && pthread_detach(thread) == 0;
}

SemaphoreHandle_t xSemaphoreCreateBinaryStatic(StaticSemaphore_t *memory)
{
    pthread_mutex_init(&memory->lock, NULL);
    pthread_cond_init(&memory->changed, NULL);
    return memory;
}

BaseType_t xSemaphoreGive(SemaphoreHandle_t semaphore)
{
    atomic_fetch_add_explicit(&signals, 1, memory_order_relaxed);
    pthread_mutex_lock(&semaphore->lock);
    semaphore->is_given = 1;
    pthread_cond_signal(&semaphore->changed);
    pthread_mutex_unlock(&semaphore->lock);
    return pdTRUE;
}

BaseType_t xSemaphoreTake(SemaphoreHandle_t semaphore, uint32_t ticks)
{
    (void)ticks;
    pthread_mutex_lock(&semaphore->lock);
    while (!semaphore->is_given) {
        pthread_cond_wait(&semaphore->changed, &semaphore->lock);
    }
    semaphore->is_given = 0;
    pthread_mutex_unlock(&semaphore->lock);
    return pdTRUE;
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
