/* Memory of a program on the ESP32-S3: all in internal SRAM, where the ROM's loader puts it.

   0x40374000 .. 0x40378000  16 KiB for instructions only; the 16 KiB below are the instruction cache
   0x3FC88000 .. 0x3FCF0000  416 KiB that instructions also see, from 0x40378000 on
       from 0x3FCE9700       the ROM's stacks, which are free once the program runs on its own
       from 0x3FCED700       the ROM's variables, which its functions need
   0x3FCF0000 .. 0x3FD00000  64 KiB that the ROM leaves to the data cache

   The code takes what it needs, and the data gets all the rest.
   Source: memory.ld.in and bootloader.ld of ESP-IDF. */

ENTRY(gs_entry)

MEMORY
{
    code : ORIGIN = 0x40374000, LENGTH = 0x403D9700 - 0x40374000
    data : ORIGIN = 0x3FC88000, LENGTH = 0x3FCED700 - 0x3FC88000
}

/* The flash behind the program: the node's identity, the experiment, its checkpoints (docs/hardware/boards.md). */
gs_identity_offset = 0x000F0000;
gs_experiment_offset = 0x00100000;
gs_checkpoints_offset = 0x00300000;
gs_flash_end = 0x00400000;

/* For those who tell what is left. */
gs_code_bytes = LENGTH(code);
gs_data_bytes = ORIGIN(data) + LENGTH(data) - ADDR(.rodata);
gs_constants_bytes = gs_data_bytes;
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

    .rodata ORIGIN(data) + MAX(SIZEOF(.text), 16K) - 16K :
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

ASSERT(gs_bss_start <= 0x3FCE9700, "the program will not fit below the stack of the ROM's loader")
