/* What the port uses of this header. */
#pragma once

typedef struct {
    long pc;
    long a0;
    long a1;
    long excvaddr;
} XtExcFrame;
