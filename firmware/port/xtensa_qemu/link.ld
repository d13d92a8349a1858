/* Memory of a program on QEMU's kc705-nommu: all in one RAM. Code and data get about as much as the ESP32-S3 has inside, so
   that what would not fit the board does not link; a node sets both sizes. Flash and PSRAM are those of the largest module. */

ENTRY(_start)

/* More for programs that a board runs from flash. */
GS_CODE_BYTES = DEFINED(GS_CODE_BYTES) ? GS_CODE_BYTES : 64K;
GS_DATA_BYTES = DEFINED(GS_DATA_BYTES) ? GS_DATA_BYTES : 192K;

MEMORY
{
    code  : ORIGIN = 0x00110000 - GS_CODE_BYTES, LENGTH = GS_CODE_BYTES
    data  : ORIGIN = 0x00160000, LENGTH = GS_DATA_BYTES
    flash : ORIGIN = 0x00200000, LENGTH = 960K
    unit  : ORIGIN = 0x00140000, LENGTH = 128K
}

/* The other parts of the flash, which whoever starts a node fills: who it is, the experiment, its checkpoints. */
gs_identity = 0x002F0000;
gs_experiment = 0x00300000;
gs_experiment_end = gs_experiment + 16M;
gs_checkpoints = gs_experiment_end;
gs_checkpoints_end = gs_checkpoints + 16M;

/* What the node itself fills: its shard in flash, and the PSRAM. */
gs_shard = gs_checkpoints_end;
gs_shard_end = gs_shard + 16M;
gs_psram = gs_shard_end;
gs_psram_end = gs_psram + 16M;

/* The switch of gs_meter.c and the state of gs_ethernet.c, which a board does not have. */
gs_meter_is_on = gs_psram_end;
gs_ethernet = gs_meter_is_on + 16;

/* For those who tell what is left. */
gs_code_bytes = LENGTH(code);
gs_data_bytes = LENGTH(data);
gs_constants_bytes = LENGTH(flash);
gs_experiment_bytes = 2M; /* as with the bare firmware for the chip */

GS_STACK_BYTES = DEFINED(GS_STACK_BYTES) ? GS_STACK_BYTES : 8192;

SECTIONS
{
    /* What stands in for the ESP32-S3's vector unit, which takes no memory there. */
    .vector_unit :
    {
        *(.vector_unit.literal .vector_unit)
        *gs_vector_unit.o(.literal .literal.* .text .text.* .rodata .rodata.*)
        /* QEMU checks every store into a page with code for self-modification, which is slow. */
        . = ALIGN(4096);
        *(.vector_unit.bss)
        *gs_vector_unit.o(.data .data.* .bss .bss.*)
    } > unit

    .text :
    {
        KEEP(*(.start.literal .start))
        /* QEMU links translated blocks only within a page. These run once per weight or byte, and share the first. */
        *(.text.gs_walk_run .text.gs_walk_next .text.gs_units_get .text.gs_index_next .text.gs_terms_sum)
        *(.text.receive_block .text.gs_cobs_feed)
        . = ALIGN(1024);
        *(.vectors)
        *(.literal .literal.* .text .text.*)
        . = ALIGN(16);
    } > code

    .rodata :
    {
        *(.rodata .rodata.*)
        . = ALIGN(16);
    } > flash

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
