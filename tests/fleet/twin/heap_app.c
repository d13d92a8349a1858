/* Allocates as the variable PLAN says. Each step is a letter and a number, and logs whether it got memory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_system.h"

static void *last;

static size_t take_step(char letter, size_t number)
{
    size_t count = 0;
    switch (letter) {
    case 'm':
        return (last = malloc(number)) != NULL;
    case 'c':
        return (last = calloc(number, 4)) != NULL;
    case 'r': {
        void *const moved = realloc(last, number);
        last = moved || number == 0 ? moved : last;
        return moved != NULL;
    }
    case 's':
        return (last = strdup("fifteen letters")) != NULL;
    case 'f':
        free(last);
        return 0;
    case 'n': /* Many blocks of one byte. */
        while (count < number && malloc(1)) {
            ++count;
        }
        return count;
    case 'a':
        return (last = heap_caps_malloc(number, MALLOC_CAP_8BIT)) != NULL;
    case 'i':
        return (last = heap_caps_malloc(number, MALLOC_CAP_INTERNAL)) != NULL;
    case 'd':
        return (last = heap_caps_calloc(1, number, MALLOC_CAP_DMA)) != NULL;
    case 'p':
        return (last = heap_caps_malloc(number, MALLOC_CAP_SPIRAM)) != NULL;
    case 'F':
        return esp_get_free_heap_size();
    case 'P':
        return heap_caps_get_free_size(MALLOC_CAP_SPIRAM);
    default:
        return heap_caps_get_largest_free_block(MALLOC_CAP_8BIT);
    }
}

void app_main(void)
{
    for (char *plan = getenv("PLAN"); *plan; plan += *plan == ' ') {
        const char letter = *plan;
        printf("got %lu\n", (unsigned long)take_step(letter, (size_t)strtoull(plan + 1, &plan, 10)));
    }
}
