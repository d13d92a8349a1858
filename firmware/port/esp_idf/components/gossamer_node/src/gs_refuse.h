/* What a board does that cannot go on: it says why, for whoever looks, and then waits or restarts. */
#ifndef GS_REFUSE_H
#define GS_REFUSE_H

#include "esp_err.h"

/* Say what is wrong and how to mend it, again and again. Neither text holds a secret. */
_Noreturn void gs_refuse(const char *what, const char *mend);

typedef void gs_refusal_sink_t(const char *what, const char *mend);

/* Report refusals there as well as on the console. */
void gs_copy_refusals_to(gs_refusal_sink_t *other);

/* Refuse unless all went well; `what` names what was tried. */
void gs_require(esp_err_t err, const char *what);

/* Restart once the console has sent the reason. With a driver, as the starters install one, it sends in the background. */
_Noreturn void gs_restart(void);

#endif
