/* Memory of a program on the ESP32-S3: all in internal SRAM, where the ROM's loader puts it. The chip shows one SRAM
   twice, to instructions from 0x40378000 and to data from 0x3FC88000 on; what the ROM still needs begins at 0x3FCD7E00. */

ENTRY(gs_entry)

/* `gossamer bench` takes more, up to the ROM's stack at 0x3FCE9700, as ESP-IDF's bootloader does. */
GS_CODE_BYTES = DEFINED(GS_CODE_BYTES) ? GS_CODE_BYTES : 92K;
GS_DATA_BYTES = DEFINED(GS_DATA_BYTES) ? GS_DATA_BYTES : 192K;

MEMORY
{
    code : ORIGIN = 0x40378000, LENGTH = GS_CODE_BYTES
    data : ORIGIN = 0x3FC88000 + GS_CODE_BYTES, LENGTH = GS_DATA_BYTES
}

/* The flash, behind the program's own part: who the node is, the experiment, its checkpoints (docs/boards.md). */
gs_identity_offset = 0x000F0000;
gs_experiment_offset = 0x00100000;
gs_checkpoints_offset = 0x00300000;
gs_flash_end = 0x00400000;

/* For those who tell what is left. */
gs_code_bytes = LENGTH(code);
gs_data_bytes = LENGTH(data);
gs_constants_bytes = LENGTH(data);
gs_experiment_bytes = gs_checkpoints_offset - gs_experiment_offset;

/* The processor's clock, 160 or 240. */
gs_clock_mhz = DEFINED(gs_clock_mhz) ? gs_clock_mhz : 160;

GS_STACK_BYTES = DEFINED(GS_STACK_BYTES) ? GS_STACK_BYTES : 8192;

SECTIONS
{
    .text :
    {
        KEEP(*(.start.literal .start))
        . = ALIGN(1024);
        *(.vectors)
        *(.literal .literal.* .text .text.*)
        . = ALIGN(16);
    } > code

    .rodata :
    {
        *(.rodata .rodata.*)
        . = ALIGN(16);
    } > data

    .data :
    {
        *(.data .data.*)
        . = ALIGN(16);
    } > data

    .bss (NOLOAD) :
    {
        gs_bss_start = .;
        *(.bss .bss.* COMMON)
        . = ALIGN(16);
        gs_bss_end = .;
        gs_stack_bottom = .;
        . += GS_STACK_BYTES;
        gs_stack_top = .;
        . = ALIGN(16);
        gs_memory_begin = .;
    } > data

    gs_memory_end = ORIGIN(data) + LENGTH(data);

    /DISCARD/ :
    {
        *(.xtensa.info .xt.prop .xt.prop.* .comment .eh_frame)
    }
}
