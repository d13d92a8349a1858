/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_err.h"

#define ESP_ERR_NVS_NOT_INITIALIZED 0x1101
#define ESP_ERR_NVS_NOT_FOUND 0x1102
#define ESP_ERR_NVS_TYPE_MISMATCH 0x1103
#define ESP_ERR_NVS_READ_ONLY 0x1104
#define ESP_ERR_NVS_NOT_ENOUGH_SPACE 0x1105
#define ESP_ERR_NVS_INVALID_NAME 0x1106
#define ESP_ERR_NVS_INVALID_HANDLE 0x1107
#define ESP_ERR_NVS_KEY_TOO_LONG 0x1109
#define ESP_ERR_NVS_INVALID_LENGTH 0x110C
#define ESP_ERR_NVS_NO_FREE_PAGES 0x110D
#define ESP_ERR_NVS_VALUE_TOO_LONG 0x110E
#define ESP_ERR_NVS_NEW_VERSION_FOUND 0x1110

#define NVS_DEFAULT_PART_NAME "nvs"
#define NVS_KEY_NAME_MAX_SIZE 16

typedef uint32_t nvs_handle_t;
typedef struct nvs_opaque_iterator_t *nvs_iterator_t;
typedef enum { NVS_READONLY, NVS_READWRITE } nvs_open_mode_t;

typedef enum {
    NVS_TYPE_U8 = 0x01,
    NVS_TYPE_I8 = 0x11,
    NVS_TYPE_U16 = 0x02,
    NVS_TYPE_I16 = 0x12,
    NVS_TYPE_U32 = 0x04,
    NVS_TYPE_I32 = 0x14,
    NVS_TYPE_U64 = 0x08,
    NVS_TYPE_I64 = 0x18,
    NVS_TYPE_STR = 0x21,
    NVS_TYPE_BLOB = 0x42,
    NVS_TYPE_ANY = 0xFF,
} nvs_type_t;

typedef struct {
    char namespace_name[NVS_KEY_NAME_MAX_SIZE];
    char key[NVS_KEY_NAME_MAX_SIZE];
    nvs_type_t type;
} nvs_entry_info_t;

esp_err_t nvs_open(const char *space, nvs_open_mode_t mode, nvs_handle_t *handle);
void nvs_close(nvs_handle_t handle);
esp_err_t nvs_commit(nvs_handle_t handle);
esp_err_t nvs_set_str(nvs_handle_t handle, const char *key, const char *value);
esp_err_t nvs_get_str(nvs_handle_t handle, const char *key, char *value, size_t *len);
esp_err_t nvs_set_blob(nvs_handle_t handle, const char *key, const void *value, size_t len);
esp_err_t nvs_get_blob(nvs_handle_t handle, const char *key, void *value, size_t *len);
esp_err_t nvs_find_key(nvs_handle_t handle, const char *key, nvs_type_t *type);
esp_err_t nvs_erase_key(nvs_handle_t handle, const char *key);
esp_err_t nvs_erase_all(nvs_handle_t handle);
esp_err_t nvs_entry_find(const char *partition, const char *space, nvs_type_t type, nvs_iterator_t *iterator);
esp_err_t nvs_entry_next(nvs_iterator_t *iterator);
esp_err_t nvs_entry_info(nvs_iterator_t iterator, nvs_entry_info_t *entry);
void nvs_release_iterator(nvs_iterator_t iterator);

#define GS_NVS_EACH_NUMBER(X) \
    X(u8, uint8_t, NVS_TYPE_U8) \
    X(i8, int8_t, NVS_TYPE_I8) \
    X(u16, uint16_t, NVS_TYPE_U16) \
    X(i16, int16_t, NVS_TYPE_I16) \
    X(u32, uint32_t, NVS_TYPE_U32) \
    X(i32, int32_t, NVS_TYPE_I32) \
    X(u64, uint64_t, NVS_TYPE_U64) \
    X(i64, int64_t, NVS_TYPE_I64)

#define GS_NVS_DECLARE_NUMBER(suffix, number_t, type) \
    esp_err_t nvs_set_##suffix(nvs_handle_t handle, const char *key, number_t value); \
    esp_err_t nvs_get_##suffix(nvs_handle_t handle, const char *key, number_t *value);
GS_NVS_EACH_NUMBER(GS_NVS_DECLARE_NUMBER)
