/* The application of benchmarks/corrections.py. Once a second, it carries out a file of orders and removes it. */
#include <stdio.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

enum { TEACH, UNDO, TEST };

/* `features` bytes follow each order. */
typedef struct {
    uint8_t action;
    uint8_t label;
    uint16_t features;
} order_t;

static void follow(FILE *orders, FILE *answers)
{
    static uint8_t features[UINT16_MAX];
    order_t order;
    while (fread(&order, sizeof order, 1, orders) == 1 &&
           fread(features, 1, order.features, orders) == order.features) {
        gossamer_guess_t guess;
        gossamer_err_t err;
        if (order.action == TEST) {
            fputc(gossamer_predict(features, &guess) == GOSSAMER_OK && guess.round ? guess.label : UINT8_MAX, answers);
            continue;
        }
        while ((err = order.action == UNDO ? gossamer_undo() : gossamer_add(features, order.label)) == GOSSAMER_BUSY) {
            vTaskDelay(pdMS_TO_TICKS(100));
        }
        if (err != GOSSAMER_OK) {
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
