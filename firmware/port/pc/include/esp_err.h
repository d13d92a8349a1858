/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include <stdint.h>
#if __STDC_HOSTED__ /* Tests also read this header with cross compilers that have no C library. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#endif

typedef int esp_err_t;

#define ESP_OK 0
#define ESP_FAIL -1
#define ESP_ERR_NO_MEM 0x101
#define ESP_ERR_INVALID_ARG 0x102
#define ESP_ERR_INVALID_STATE 0x103
#define ESP_ERR_INVALID_SIZE 0x104
#define ESP_ERR_NOT_FOUND 0x105
#define ESP_ERR_NOT_SUPPORTED 0x106
#define ESP_ERR_TIMEOUT 0x107
#define ESP_ERR_INVALID_RESPONSE 0x108
#define ESP_ERR_INVALID_CRC 0x109
#define ESP_ERR_INVALID_VERSION 0x10A
#define ESP_ERR_INVALID_MAC 0x10B
#define ESP_ERR_NOT_FINISHED 0x10C
#define ESP_ERR_NOT_ALLOWED 0x10D
#define ESP_ERR_WIFI_BASE 0x3000

const char *esp_err_to_name(esp_err_t code);

#define ESP_ERROR_CHECK(x) \
    do { \
        const esp_err_t err_rc_ = (x); \
        if (err_rc_ != ESP_OK) { \
            fprintf(stderr, "%s:%d: %s failed: %s\n", __FILE__, __LINE__, #x, esp_err_to_name(err_rc_)); \
            abort(); \
        } \
    } while (0)

esp_err_t gs_pc_report_error(esp_err_t code, const char *call);
#define ESP_ERROR_CHECK_WITHOUT_ABORT(x) gs_pc_report_error(x, #x)
