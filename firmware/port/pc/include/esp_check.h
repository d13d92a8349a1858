/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_log.h"

#define GS_PC_CHECK(result, fails, leave, tag, format, ...) \
    do { \
        const esp_err_t err_rc_ = (result); \
        if (fails) { \
            ESP_LOGE(tag, "%s(%d): " format, __func__, __LINE__, ##__VA_ARGS__); \
            leave; \
        } \
    } while (0)

#define ESP_RETURN_ON_ERROR(call, ...) GS_PC_CHECK(call, err_rc_ != ESP_OK, return err_rc_, __VA_ARGS__)
#define ESP_RETURN_ON_FALSE(holds, result, ...) GS_PC_CHECK(ESP_FAIL, err_rc_ && !(holds), return result, __VA_ARGS__)
#define ESP_GOTO_ON_ERROR(call, label, ...) GS_PC_CHECK(call, err_rc_ != ESP_OK, ret = err_rc_; goto label, __VA_ARGS__)
#define ESP_GOTO_ON_FALSE(holds, code, label, ...) GS_PC_CHECK(code, !(holds), ret = err_rc_; goto label, __VA_ARGS__)
