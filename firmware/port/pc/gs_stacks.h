/* Gives each task a stack, and passes the processor from one to another.

   With glibc, all stacks share the process's first thread, because a switch between threads costs the kernel twenty times
   as much. Elsewhere, under sanitizers, and for an application with thread-local data, each stack is a thread. */
#ifndef GS_STACKS_H
#define GS_STACKS_H

#include <stdbool.h>
#include <stdint.h>

/* This is false unless the program is linked with threads/gs_threads.c. */
bool gs_stacks_must_be_threads(void);

/* Make the caller's stack number 0, which has the processor. */
void gs_stacks_open(void);

/* Create a stack, on which `begin` is called when it first gets the processor. That call must not return. */
void gs_stacks_add(uint32_t stack, void (*begin)(void));

/* Give the processor to a stack, and return when the caller has it again. */
void gs_stacks_switch(uint32_t stack);

#endif
