/* Included ahead of a source, this reports each memcpy and memset of a constant size up to 16 bytes as an error. */
#include <string.h>

#define TEXT_OF(line) #line
#define TEXT(line) TEXT_OF(line)

/* Only a constant times 0 is a null pointer constant, which takes the type of the other branch. */
#define CONSTANT_OR(count, other) _Generic(1 ? (void *)((size_t)(count) * 0) : (int *)0, int *: (count), default: other)
#define REPORT(count) \
    (void)sizeof(struct { \
        _Static_assert(CONSTANT_OR(count, 17) > 16, "short copy at <" __FILE__ ":" TEXT(__LINE__) ">"); \
        char unused; \
    })

#undef memcpy
#undef memset
#define memcpy(to, from, count) (REPORT(count), memcpy(to, from, count))
#define memset(to, value, count) (REPORT(count), memset(to, value, count))
