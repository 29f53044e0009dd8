/* The program has the first half of the flash. The store has the second half: `LAYOUT` in `main.rs` must match STORE. */
MEMORY
{
  BOOT2 : ORIGIN = 0x10000000, LENGTH = 0x100
  FLASH : ORIGIN = 0x10000100, LENGTH = 1024K - 0x100
  STORE : ORIGIN = 0x10100000, LENGTH = 1024K
  RAM   : ORIGIN = 0x20000000, LENGTH = 256K
}

ASSERT(ORIGIN(FLASH) + LENGTH(FLASH) <= ORIGIN(STORE),
  "memory.x: the region STORE overlaps FLASH, so the store would erase the program: make FLASH shorter. Moving or shrinking the store loses the data of boards that have run");

/* The binary info for picotool, which expects the header right after the vector table. */
SECTIONS
{
  .binary_info : ALIGN(4)
  {
    KEEP(*(.boot_info));
    __bi_entries_start = .;
    KEEP(*(.bi_entries));
    __bi_entries_end = .;
    . = ALIGN(8);
  } > FLASH
} INSERT AFTER .vector_table;

_stext = ADDR(.binary_info) + SIZEOF(.binary_info);
__flash_binary_end = LOADADDR(.data) + SIZEOF(.data);
