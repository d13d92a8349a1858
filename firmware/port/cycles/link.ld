/* Memory of a program for the cycle model, which QEMU's kc705-nommu runs as well. Every part is larger than on the
   ESP32-S3, so that any model can be checked; the exporter reports what does not fit a board. */

ENTRY(_start)

MEMORY
{
    unit  : ORIGIN = 0x00010000, LENGTH = 128K
    code  : ORIGIN = 0x00030000, LENGTH = 3M
    data  : ORIGIN = 0x00400000, LENGTH = 28M
    flash : ORIGIN = 0x02000000, LENGTH = 32M
    psram : ORIGIN = 0x04000000, LENGTH = 32M
}

gs_flash_begin = ORIGIN(flash);
gs_psram_begin = ORIGIN(psram);
gs_psram_end = ORIGIN(psram) + LENGTH(psram);

GS_STACK_BYTES = DEFINED(GS_STACK_BYTES) ? GS_STACK_BYTES : 8192;

SECTIONS
{
    .vector_unit :
    {
        *(.vector_unit.literal .vector_unit .vector_unit.bss)
        *gs_vector_unit.o(.literal .literal.* .text .text.* .rodata .rodata.* .data .data.* .bss .bss.*)
    } > unit

    .text :
    {
        KEEP(*(.start.literal .start))
        . = ALIGN(1024);
        *(.vectors)
        *(.literal .literal.* .text .text.*)
        . = ALIGN(16);
    } > code

    /* .dram1 is ESP-IDF's section for constants in internal RAM. */
    .data :
    {
        *(.data .data.* .dram1 .dram1.*)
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

    .rodata :
    {
        *(.rodata .rodata.*)
        . = ALIGN(16);
    } > flash

    .psram (NOLOAD) :
    {
        *(.psram)
    } > psram

    /DISCARD/ :
    {
        *(.xtensa.info .xt.prop .xt.prop.* .comment .eh_frame)
    }
}
