#include "gs_nvs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gs_bytes.h"
#include "gs_line.h"
#include "nvs_flash.h"

/* A fleet's partition has six pages of 126 entries, and ESP-IDF keeps one page free. */
#define NVS_ENTRIES (5u * 126u)
#define NVS_ENTRY_BYTES 32u
#define NVS_STRING_BYTES 4000u

/* The file and the memory hold the same records, one after the other. A record of NVS_TYPE_ANY is a namespace. */
typedef struct {
    char space[NVS_KEY_NAME_MAX_SIZE];
    char key[NVS_KEY_NAME_MAX_SIZE];
    uint8_t type;
    uint8_t len[4];
    uint8_t value[];
} record_t;

typedef struct opened {
    struct opened *next;
    nvs_handle_t handle;
    char space[NVS_KEY_NAME_MAX_SIZE];
    bool is_writable;
} opened_t;

struct nvs_opaque_iterator_t {
    size_t at;
    size_t count;
    nvs_entry_info_t entries[NVS_ENTRIES];
};

static char nvs_path[1024];
static uint8_t records[NVS_ENTRIES * (sizeof(record_t) + sizeof(uint64_t))];
static uint8_t *records_end = records;
static opened_t *open_handles;
static bool is_initialized;

/* --- records ------------------------------------------------------------------------------------------------------ */

static record_t *record_after(record_t *record)
{
    return (record_t *)(record->value + gs_load_u32(record->len));
}

#define EACH_RECORD(record) \
    record_t *record = (record_t *)records; \
    (uint8_t *)record < records_end; \
    record = record_after(record)

static _Noreturn void fail_on_file(const char *why)
{
    char text[sizeof nvs_path + 128];
    snprintf(text, sizeof text, "%s: %s", nvs_path, why);
    gs_line_fail(text);
}

void gs_nvs_attach(const char *folder)
{
    snprintf(nvs_path, sizeof nvs_path, "%s/nvs.bin", folder);
    FILE *const file = fopen(nvs_path, "rb");
    if (file) {
        records_end = records + fread(records, 1, sizeof records, file);
        fclose(file);
    }
    for (EACH_RECORD(record)) {
        const size_t rest = (size_t)(records_end - (uint8_t *)record);
        if (rest < sizeof *record || rest - sizeof *record < gs_load_u32(record->len)) {
            fail_on_file("is damaged; delete it");
        }
    }
}

/* As in ESP-IDF, a change is written at once, and not by nvs_commit. The power is cut only while the board pauses. */
static esp_err_t save_records(void)
{
    const size_t len = (size_t)(records_end - records);
    FILE *const file = fopen(nvs_path, "wb");
    if (!file || fwrite(records, 1, len, file) != len || fclose(file) != 0) {
        fail_on_file(strerror(errno));
    }
    return ESP_OK;
}

/* Find a namespace's own record, or else a value. A `key` of NULL matches any. */
static record_t *find_record(const char *space, const char *key, bool is_namespace)
{
    for (EACH_RECORD(record)) {
        if ((record->type == NVS_TYPE_ANY) == is_namespace && strcmp(record->space, space) == 0 &&
            (!key || strcmp(record->key, key) == 0)) {
            return record;
        }
    }
    return NULL;
}

static void remove_record(record_t *record)
{
    const uint8_t *const next = (uint8_t *)record_after(record);
    memmove(record, next, (size_t)(records_end - next));
    records_end -= next - (uint8_t *)record;
}

/* A number fits its entry. A string's bytes follow one entry, and a blob has an entry for its index as well. */
static size_t entries_of(unsigned type, size_t len)
{
    const size_t of_bytes = (len + NVS_ENTRY_BYTES - 1) / NVS_ENTRY_BYTES;
    return type == NVS_TYPE_BLOB ? 2 + of_bytes : type == NVS_TYPE_STR ? 1 + of_bytes : 1;
}

static esp_err_t put_record(const char *space, const char *key, nvs_type_t type, const void *value, size_t len)
{
    if (strlen(space) >= NVS_KEY_NAME_MAX_SIZE || strlen(key) >= NVS_KEY_NAME_MAX_SIZE) {
        return ESP_ERR_NVS_KEY_TOO_LONG;
    }
    if (len > (type == NVS_TYPE_STR ? 1 : 5) * NVS_STRING_BYTES) {
        return ESP_ERR_NVS_VALUE_TOO_LONG;
    }
    record_t *const old = find_record(space, key, false);
    if (old && old->type == type && gs_load_u32(old->len) == len && memcmp(old->value, value, len) == 0) {
        return ESP_OK;
    }
    size_t entries = entries_of(type, len); /* The old value counts too, because it is erased last. */
    for (EACH_RECORD(record)) {
        entries += entries_of(record->type, gs_load_u32(record->len));
    }
    if (entries > NVS_ENTRIES) {
        return ESP_ERR_NVS_NOT_ENOUGH_SPACE;
    }
    if (old) {
        remove_record(old);
    }
    record_t *const added = memset(records_end, 0, sizeof *added);
    strcpy(added->space, space);
    strcpy(added->key, key);
    added->type = (uint8_t)type;
    gs_store_u32(added->len, (uint32_t)len);
    memcpy(added->value, value, len);
    records_end += sizeof *added + len;
    return save_records();
}

/* --- the partition and its handles -------------------------------------------------------------------------------- */

esp_err_t nvs_flash_init(void)
{
    is_initialized = true;
    return ESP_OK;
}

esp_err_t nvs_flash_deinit(void)
{
    const bool was_initialized = is_initialized;
    while (open_handles) {
        nvs_close(open_handles->handle);
    }
    is_initialized = false;
    return was_initialized ? ESP_OK : ESP_ERR_NVS_NOT_INITIALIZED;
}

esp_err_t nvs_flash_erase(void)
{
    (void)nvs_flash_deinit();
    records_end = records;
    return save_records();
}

esp_err_t nvs_open(const char *space, nvs_open_mode_t mode, nvs_handle_t *handle)
{
    static nvs_handle_t last_handle;
    if (!is_initialized) {
        return ESP_ERR_NVS_NOT_INITIALIZED;
    }
    if (!find_record(space, NULL, true)) {
        const esp_err_t err = mode == NVS_READONLY ? ESP_ERR_NVS_NOT_FOUND : put_record(space, "", NVS_TYPE_ANY, "", 0);
        if (err != ESP_OK) {
            return err;
        }
    }
    opened_t *const opened = malloc(sizeof *opened);
    if (!opened) {
        return ESP_ERR_NO_MEM;
    }
    *opened = (opened_t){.next = open_handles, .handle = ++last_handle, .is_writable = mode != NVS_READONLY};
    strcpy(opened->space, space);
    open_handles = opened;
    *handle = opened->handle;
    return ESP_OK;
}

static opened_t **link_to_handle(nvs_handle_t handle)
{
    opened_t **link = &open_handles;
    while (*link && (*link)->handle != handle) {
        link = &(*link)->next;
    }
    return link;
}

void nvs_close(nvs_handle_t handle)
{
    opened_t **const link = link_to_handle(handle);
    opened_t *const opened = *link;
    if (opened) {
        *link = opened->next;
        free(opened);
    }
}

static esp_err_t check_handle(nvs_handle_t handle, bool writes)
{
    const opened_t *const opened = *link_to_handle(handle);
    if (!opened) {
        return ESP_ERR_NVS_INVALID_HANDLE;
    }
    return writes && !opened->is_writable ? ESP_ERR_NVS_READ_ONLY : ESP_OK;
}

esp_err_t nvs_commit(nvs_handle_t handle)
{
    return check_handle(handle, false);
}

/* --- values ------------------------------------------------------------------------------------------------------- */

static esp_err_t find_value(nvs_handle_t handle, const char *key, bool writes, record_t **record)
{
    const esp_err_t err = check_handle(handle, writes);
    if (err != ESP_OK) {
        return err;
    }
    *record = find_record((*link_to_handle(handle))->space, key, false);
    return *record ? ESP_OK : ESP_ERR_NVS_NOT_FOUND;
}

static esp_err_t set_value(nvs_handle_t handle, const char *key, nvs_type_t type, const void *value, size_t len)
{
    const esp_err_t err = check_handle(handle, true);
    return err != ESP_OK ? err : put_record((*link_to_handle(handle))->space, key, type, value, len);
}

static esp_err_t get_value(nvs_handle_t handle, const char *key, nvs_type_t type, void *value, size_t *len)
{
    record_t *record;
    const esp_err_t err = find_value(handle, key, false, &record);
    if (err != ESP_OK || record->type != type) {
        return err != ESP_OK ? err : ESP_ERR_NVS_NOT_FOUND;
    }
    if (!len) {
        return ESP_ERR_NVS_INVALID_LENGTH;
    }
    const bool fits = !value || *len >= gs_load_u32(record->len);
    *len = gs_load_u32(record->len);
    if (value && fits) {
        memcpy(value, record->value, *len);
    }
    return fits ? ESP_OK : ESP_ERR_NVS_INVALID_LENGTH;
}

#define DEFINE_NUMBER(suffix, number_t, type) \
    esp_err_t nvs_set_##suffix(nvs_handle_t handle, const char *key, number_t value) \
    { \
        return set_value(handle, key, type, &value, sizeof value); \
    } \
    esp_err_t nvs_get_##suffix(nvs_handle_t handle, const char *key, number_t *value) \
    { \
        return get_value(handle, key, type, value, &(size_t){sizeof *value}); \
    }
GS_NVS_EACH_NUMBER(DEFINE_NUMBER)

esp_err_t nvs_set_str(nvs_handle_t handle, const char *key, const char *value)
{
    return set_value(handle, key, NVS_TYPE_STR, value, strlen(value) + 1);
}

esp_err_t nvs_get_str(nvs_handle_t handle, const char *key, char *value, size_t *len)
{
    return get_value(handle, key, NVS_TYPE_STR, value, len);
}

esp_err_t nvs_set_blob(nvs_handle_t handle, const char *key, const void *value, size_t len)
{
    return set_value(handle, key, NVS_TYPE_BLOB, value, len);
}

esp_err_t nvs_get_blob(nvs_handle_t handle, const char *key, void *value, size_t *len)
{
    return get_value(handle, key, NVS_TYPE_BLOB, value, len);
}

esp_err_t nvs_find_key(nvs_handle_t handle, const char *key, nvs_type_t *type)
{
    record_t *record;
    const esp_err_t err = find_value(handle, key, false, &record);
    if (err == ESP_OK && type) {
        *type = record->type;
    }
    return err;
}

esp_err_t nvs_erase_key(nvs_handle_t handle, const char *key)
{
    record_t *record;
    const esp_err_t err = find_value(handle, key, true, &record);
    if (err != ESP_OK) {
        return err;
    }
    remove_record(record);
    return save_records();
}

esp_err_t nvs_erase_all(nvs_handle_t handle)
{
    record_t *record;
    esp_err_t err;
    while ((err = find_value(handle, NULL, true, &record)) == ESP_OK) {
        remove_record(record);
    }
    return err == ESP_ERR_NVS_NOT_FOUND ? save_records() : err;
}

/* --- iterators, which hold a copy of the matching entries --------------------------------------------------------- */

static esp_err_t release_at_end(nvs_iterator_t *iterator)
{
    if ((*iterator)->at < (*iterator)->count) {
        return ESP_OK;
    }
    nvs_release_iterator(*iterator);
    *iterator = NULL;
    return ESP_ERR_NVS_NOT_FOUND;
}

esp_err_t nvs_entry_find(const char *partition, const char *space, nvs_type_t type, nvs_iterator_t *iterator)
{
    if (!partition || !iterator) {
        return ESP_ERR_INVALID_ARG;
    }
    *iterator = calloc(1, sizeof **iterator);
    if (!*iterator) {
        return ESP_ERR_NO_MEM;
    }
    const bool has_partition = is_initialized && strcmp(partition, NVS_DEFAULT_PART_NAME) == 0;
    for (EACH_RECORD(record)) {
        if (has_partition && record->type != NVS_TYPE_ANY && (type == NVS_TYPE_ANY || type == record->type) &&
            (!space || strcmp(record->space, space) == 0)) {
            nvs_entry_info_t *const entry = &(*iterator)->entries[(*iterator)->count++];
            memcpy(entry->namespace_name, record->space, sizeof record->space);
            memcpy(entry->key, record->key, sizeof record->key);
            entry->type = record->type;
        }
    }
    return release_at_end(iterator);
}

esp_err_t nvs_entry_next(nvs_iterator_t *iterator)
{
    if (!iterator || !*iterator) {
        return ESP_ERR_INVALID_ARG;
    }
    ++(*iterator)->at;
    return release_at_end(iterator);
}

esp_err_t nvs_entry_info(nvs_iterator_t iterator, nvs_entry_info_t *entry)
{
    if (!iterator || !entry) {
        return ESP_ERR_INVALID_ARG;
    }
    *entry = iterator->entries[iterator->at];
    return ESP_OK;
}

void nvs_release_iterator(nvs_iterator_t iterator)
{
    free(iterator);
}
