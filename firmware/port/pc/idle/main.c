/* An application that only starts its board, which then plays a trace and takes its labels. */
#include "gossamer.h"

void app_main(void);

void app_main(void)
{
    static const gossamer_app_t app = {0};
    gossamer_start(&app);
}
