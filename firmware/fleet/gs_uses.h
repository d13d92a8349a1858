/* The optional parts of a board's program. It has all of them, unless its image is compiled in, as in a sketch. Such a
   build defines the macros of the parts that this image cannot reach as 0, and the linker then drops their code.

   GS_ONLY_LEARNER (gs_pilot.c) and GS_ONLY_FRONT (gs_front.c) likewise leave one entry in a table. An ESP-IDF program
   defines only the first, so a release can change everything else. None of these macros changes a structure, a message
   or what is stored, so only the sources that name one need its definition. */
#ifndef GS_USES_H
#define GS_USES_H

/* The two pacers of the learner `network`. */
#ifndef GS_USES_BURSTS
#define GS_USES_BURSTS 1
#endif
#ifndef GS_USES_PERIODIC
#define GS_USES_PERIODIC 1
#endif

/* The blocks ASKING, ACTIONS and REACH. */
#ifndef GS_USES_ASKING
#define GS_USES_ASKING 1
#endif
#ifndef GS_USES_OUTPUTS
#define GS_USES_OUTPUTS 1
#endif
#ifndef GS_USES_REGIONS
#define GS_USES_REGIONS 1
#endif

/* Updates over the radio. */
#ifndef GS_USES_RELEASES
#define GS_USES_RELEASES 1
#endif

/* An entry of a table, which is NULL in a build without its part. */
#define GS_IF_USED(is_used, pointer) ((is_used) ? (pointer) : NULL)

#endif
