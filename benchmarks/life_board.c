/* The application of benchmarks/life.py and quantities.py, which makes the calls of a sketch. Once a second, it carries out a file of orders
   and removes it. */
#include <stdio.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

enum { TEACH, UNDO, ASK, TEACH_VALUE, ASK_VALUE };

/* A row of `features` floats follows each order. In the last two actions, it ends in a target. */
typedef struct {
    uint8_t action;
    uint8_t label;
    uint16_t features;
} order_t;

static void follow(FILE *orders, FILE *answers)
{
    static float row[UINT16_MAX];
    order_t order;
    while (fread(&order, sizeof order, 1, orders) == 1 &&
           fread(row, sizeof *row, order.features, orders) == order.features) {
        if (order.action == ASK) {
            gossamer_guess_t guess;
            (void)gossamer_predict_row(row, order.features, &guess); /* After an error, the label is unknown. */
            fputc(guess.label, answers);
        } else if (order.action == ASK_VALUE) {
            gossamer_guess_t guess;
            (void)gossamer_predict_row(row, order.features - 1u, &guess);
            fwrite(&guess.value, sizeof guess.value, 1, answers);
        } else if (order.action == TEACH_VALUE) {
            if (gossamer_add_value(row, order.features - 1u, row[order.features - 1])) {
                abort();
            }
        } else if ((order.action == UNDO ? gossamer_undo() : gossamer_add_row(row, order.features, order.label))) {
            abort();
        }
    }
}

void app_main(void)
{
    static const gossamer_app_t app;
    static char answers_path[4096];
    const char *orders_path = getenv("BURSTS_SCRIPT");
    snprintf(answers_path, sizeof answers_path, "%s.answers", orders_path);
    gossamer_start(&app);
    for (;; vTaskDelay(pdMS_TO_TICKS(1000))) {
        FILE *orders = fopen(orders_path, "rb");
        if (orders) {
            FILE *answers = fopen(answers_path, "wb");
            follow(orders, answers);
            fclose(answers);
            fclose(orders);
            remove(orders_path);
        }
    }
}
