/* An application that stores a setting of each kind if it finds none, and logs what it has read from NVS. */
#include "esp_log.h"
#include "nvs_flash.h"

static void store(nvs_handle_t nvs)
{
    ESP_LOGI("nvs", "is empty");
    ESP_ERROR_CHECK(nvs_set_i32(nvs, "offset", -70000));
    ESP_ERROR_CHECK(nvs_set_u8(nvs, "level", 200));
    ESP_ERROR_CHECK(nvs_set_str(nvs, "room", "kitchen"));
    ESP_ERROR_CHECK(nvs_set_blob(nvs, "colour", (const uint8_t[]){255, 0, 9}, 3));
    ESP_ERROR_CHECK(nvs_commit(nvs));
}

void app_main(void)
{
    nvs_handle_t nvs;
    int32_t offset;
    uint8_t level;
    char room[16];
    uint8_t colour[8];
    size_t room_bytes = sizeof room;
    size_t colour_bytes = sizeof colour;
    ESP_ERROR_CHECK(nvs_flash_init());
    if (nvs_open("lamp", NVS_READONLY, &nvs) != ESP_OK) {
        ESP_ERROR_CHECK(nvs_open("lamp", NVS_READWRITE, &nvs));
        store(nvs);
    }
    ESP_ERROR_CHECK(nvs_get_i32(nvs, "offset", &offset));
    ESP_ERROR_CHECK(nvs_get_u8(nvs, "level", &level));
    ESP_ERROR_CHECK(nvs_get_str(nvs, "room", room, &room_bytes));
    ESP_ERROR_CHECK(nvs_get_blob(nvs, "colour", colour, &colour_bytes));
    ESP_LOGI("nvs", "%d, %u, %s, %u bytes %02x%02x%02x", (int)offset, level, room, (unsigned)colour_bytes, colour[0],
             colour[1], colour[2]);
}
