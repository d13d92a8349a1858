/* The heap, divided as on the chip: an allocation must fit one block.

   STUB_RAM: the free bytes of each block of internal RAM, with commas between them. STUB_PSRAM: the bytes of the PSRAM, by
   default 0; only a program with CONFIG_SPIRAM can allocate them. heap_caps_free takes only what heap_caps_aligned_alloc gave. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_psram.h"
#include "sdkconfig.h"
#include "stub.h"

#define CHIP_BLOCKS "260000,32000,8000" /* 300,000 bytes are free before Wi-Fi starts, 40,000 of them in small blocks */
#define PSRAM 7u                        /* its place, after the internal blocks */

static size_t blocks[PSRAM + 1];
static size_t lent[PSRAM];            /* by stub_take_ram */
static size_t least_bytes = SIZE_MAX; /* of free internal RAM, before any was returned */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

size_t esp_psram_get_size(void)
{
    return getenv("STUB_PSRAM") ? strtoul(getenv("STUB_PSRAM"), NULL, 0) : 0;
}

__attribute__((constructor)) static void read_blocks(void)
{
    const char *text = getenv("STUB_RAM") ? getenv("STUB_RAM") : CHIP_BLOCKS;
    for (size_t i = 0; i < PSRAM && *text; ++i) {
        char *end;
        blocks[i] = strtoul(text, &end, 10);
        text = end + (*end == ',');
    }
#ifdef CONFIG_SPIRAM
    blocks[PSRAM] = esp_psram_get_size();
#endif
}

static size_t free_in(size_t block, uint32_t caps)
{
    return caps & (block == PSRAM ? MALLOC_CAP_INTERNAL : MALLOC_CAP_SPIRAM) ? 0 : blocks[block];
}

size_t heap_caps_get_free_size(uint32_t caps)
{
    size_t sum = 0;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i <= PSRAM; ++i) {
        sum += free_in(i, caps);
    }
    pthread_mutex_unlock(&lock);
    return sum;
}

size_t heap_caps_get_largest_free_block(uint32_t caps)
{
    size_t most = 0;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i <= PSRAM; ++i) {
        most = free_in(i, caps) > most ? free_in(i, caps) : most;
    }
    pthread_mutex_unlock(&lock);
    return most;
}

/* Returns the block, which is beyond PSRAM if none has room. */
static size_t take(size_t size, uint32_t caps)
{
    size_t i = 0;
    pthread_mutex_lock(&lock);
    while (i <= PSRAM && free_in(i, caps) < size) {
        ++i;
    }
    if (i <= PSRAM) {
        blocks[i] -= size;
    }
    pthread_mutex_unlock(&lock);
    return i;
}

bool stub_take_ram(size_t bytes)
{
    const bool fits = heap_caps_get_free_size(MALLOC_CAP_INTERNAL) >= bytes;
    pthread_mutex_lock(&lock);
    for (size_t i = PSRAM; fits && i-- > 0;) { /* Small allocations fill the small blocks. */
        const size_t piece = bytes < blocks[i] ? bytes : blocks[i];
        blocks[i] -= piece;
        lent[i] += piece;
        bytes -= piece;
    }
    pthread_mutex_unlock(&lock);
    return fits;
}

void stub_return_ram(void)
{
    least_bytes = heap_caps_get_minimum_free_size(MALLOC_CAP_INTERNAL);
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < PSRAM; ++i) {
        blocks[i] += lent[i];
        lent[i] = 0;
    }
    pthread_mutex_unlock(&lock);
}

size_t heap_caps_get_minimum_free_size(uint32_t caps)
{
    const size_t free_bytes = heap_caps_get_free_size(caps);
    return caps & MALLOC_CAP_INTERNAL && least_bytes < free_bytes ? least_bytes : free_bytes;
}

void *heap_caps_malloc(size_t size, uint32_t caps)
{
    return take(size, caps) <= PSRAM ? malloc(size) : NULL;
}

typedef struct allocation {
    struct allocation *next;
    void *memory;
    size_t size;
    size_t block;
} allocation_t;

static allocation_t *allocations;

void *heap_caps_aligned_alloc(size_t alignment, size_t size, uint32_t caps)
{
    const size_t block = take(size, caps);
    if (block > PSRAM) {
        return NULL;
    }
    void *memory = aligned_alloc(alignment, (size + alignment - 1) / alignment * alignment);
    memset(memory, 0xA5, size); /* A chip's heap is not zeroed either. */
    allocation_t *made = malloc(sizeof *made);
    pthread_mutex_lock(&lock);
    *made = (allocation_t){allocations, memory, size, block};
    allocations = made;
    pthread_mutex_unlock(&lock);
    return memory;
}

void heap_caps_free(void *memory)
{
    pthread_mutex_lock(&lock);
    allocation_t **link = &allocations;
    while ((*link)->memory != memory) {
        link = &(*link)->next;
    }
    allocation_t *found = *link;
    *link = found->next;
    blocks[found->block] += found->size;
    pthread_mutex_unlock(&lock);
    free(found);
    free(memory);
}
