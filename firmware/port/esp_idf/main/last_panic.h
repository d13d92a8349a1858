/* Keeps a panic over the restart that follows it. ESP-IDF prints it only on the console, which a run does not hear. */
#ifndef LAST_PANIC_H
#define LAST_PANIC_H

/* Return one line about the panic before this start, or NULL if there was none. A panic is returned only once. */
const char *last_panic_take(void);

#endif
