/* The benches of the threads (gs_lender.h), and huge pages. */
#include "gs_native_internal.h"

#define HUGE_PAGE_BYTES ((size_t)2 << 20)
#define HUGE_FROM_BYTES (HUGE_PAGE_BYTES / 16) /* Less than this is not worth a whole huge page. */

#ifdef __linux__
#define ADVISE_HUGE_PAGES 14                           /* MADV_HUGEPAGE */
int madvise(void *address, size_t length, int advice); /* <sys/mman.h> hides both from strict C11. */
#endif

void *gs_native_new_huge(size_t *bytes)
{
#ifdef __linux__
    if (*bytes >= HUGE_FROM_BYTES) {
        *bytes = (*bytes + HUGE_PAGE_BYTES - 1) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
        void *memory = aligned_alloc(HUGE_PAGE_BYTES, *bytes);
        if (memory) {
            (void)madvise(memory, *bytes, ADVISE_HUGE_PAGES);
        }
        return memory;
    }
#endif
    return gs_aligned_new(*bytes);
}

size_t gs_native_plan_bench(gs_native_t *native, const gs_arena_part_t parts[PARTS], const gs_rules_t *rules)
{
    const uint32_t first = rules && rules->policy.needs_start ? PART_GRADIENT : PART_START;
    size_t arena_bytes = 0;
    for (uint32_t i = 0; i < PARTS; ++i) {
        /* A node that waits within its training leaves the bench to others. */
        const bool outlasts_wait = native->foreign && (i == PART_START || i == PART_AVERAGE);
        if (((i >= first && i < PART_SHARD) || i == PART_ROBUST) && !outlasts_wait) {
            native->lender.bench_at[i] = native->bench_bytes;
            native->bench_bytes += gs_native_whole_lines(parts[i].bytes);
        } else {
            native->lender.bench_at[i] = GS_LENDER_IN_ARENA;
            arena_bytes += parts[i].bytes;
        }
    }
    return arena_bytes;
}

/* A bench begins with this. The parts of a node follow. */
typedef struct {
    size_t capacity;
    gs_native_group_t group;
} bench_head_t;

static bench_head_t *head_of(uint8_t *bench)
{
    return (bench_head_t *)(void *)bench;
}

uint8_t *gs_native_fit_bench(gs_native_buffer_t *bench, const gs_native_t *native)
{
    const size_t head_bytes = gs_native_whole_lines(sizeof(bench_head_t));
    size_t bytes = head_bytes + native->bench_bytes;
    if (bench->capacity < bytes) {
        uint8_t *larger = gs_native_new_huge(&bytes);
        if (!larger) {
            return NULL;
        }
        *head_of(larger) = bench->bytes ? *head_of(bench->bytes) : (bench_head_t){0};
        head_of(larger)->capacity = bytes;
        gs_aligned_free(bench->bytes);
        *bench = (gs_native_buffer_t){.bytes = larger, .capacity = bytes};
    }
    return bench->bytes + head_bytes;
}

void gs_native_use_bench(gs_native_t *native, gs_native_buffer_t *bench)
{
    uint8_t *parts = gs_native_fit_bench(bench, native);
    if (!parts) {
        abort(); /* See gs_native_extend_or_die. */
    }
    gs_lender_use_bench(&native->lender, parts);
    native->group = &head_of(bench->bytes)->group;
}

static void free_bench(uint8_t *bench)
{
    if (bench) {
        const gs_native_group_t *group = &head_of(bench)->group;
        gs_aligned_free(group->means.bytes);
        gs_aligned_free(group->terms.bytes);
        gs_aligned_free(group->sources.bytes);
        gs_aligned_free(group->rows.bytes);
        gs_aligned_free(bench);
    }
}

void gs_native_free_bench(gs_native_buffer_t *bench)
{
    free_bench(bench->bytes);
    *bench = (gs_native_buffer_t){0};
}

/* Benches that no thread is using. An allocator would give a large one back to the operating system, and mapping its pages
   again in every round takes as long as training in them. */
#define SPARE_BENCHES 64u
static uint8_t *spare_benches[SPARE_BENCHES];

static uint8_t *take_spare(size_t i)
{
    const bool is_there = __atomic_load_n(&spare_benches[i], __ATOMIC_RELAXED) != NULL;
    return is_there ? __atomic_exchange_n(&spare_benches[i], NULL, __ATOMIC_ACQUIRE) : NULL;
}

gs_native_buffer_t gs_native_borrow_bench(void)
{
    gs_native_buffer_t bench = {0};
    for (size_t i = 0; !bench.bytes && i < SPARE_BENCHES; ++i) {
        bench.bytes = take_spare(i);
    }
    bench.capacity = bench.bytes ? head_of(bench.bytes)->capacity : 0;
    return bench;
}

void gs_native_return_bench(const gs_native_buffer_t *bench)
{
    uint8_t *left = bench->bytes;
    for (size_t i = 0; left && i < SPARE_BENCHES; ++i) {
        left = __atomic_exchange_n(&spare_benches[i], left, __ATOMIC_ACQ_REL);
    }
    free_bench(left);
}

void gs_native_free_spare_benches(void)
{
    for (size_t i = 0; i < SPARE_BENCHES; ++i) {
        free_bench(take_spare(i));
    }
}
