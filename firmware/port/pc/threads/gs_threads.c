/* An application that has thread-local data is linked with this file, so that each of its tasks has its own. */
#include "../gs_stacks.h"

bool gs_stacks_must_be_threads(void)
{
    return true;
}
