/* The store spreads its wear over all sectors between the program and the end of STORE. The boot ROM looks for the two blocks. */
MEMORY
{
  FLASH : ORIGIN = 0x10000000, LENGTH = 4096K - 64K - 1536K
  STORE : ORIGIN = 0x103F0000, LENGTH = 44K
  RAM   : ORIGIN = 0x20000000, LENGTH = 512K
}

_store_before = 1536K;
INCLUDE store.x
INCLUDE stack.x

SECTIONS
{
  .start_block : ALIGN(4)
  {
    __start_block_addr = .;
    KEEP(*(.start_block));
    KEEP(*(.boot_info));
  } > FLASH
} INSERT AFTER .vector_table;

_stext = ADDR(.start_block) + SIZEOF(.start_block);

SECTIONS
{
  .bi_entries : ALIGN(4)
  {
    __bi_entries_start = .;
    KEEP(*(.bi_entries));
    . = ALIGN(4);
    LONG(_binary_end_entry);
    __bi_entries_end = .;
    /* With this entry, `picotool save` leaves out the store. */
    _binary_end_entry = .;
    SHORT(5); SHORT(0x5052); LONG(0x68f465de); /* an integer with the tag "RP": the end of the program */
    LONG(ADDR(.end_block) + SIZEOF(.end_block));
  } > FLASH
} INSERT AFTER .text;

SECTIONS
{
  .end_block : ALIGN(4)
  {
    __end_block_addr = .;
    KEEP(*(.end_block));
  } > FLASH
} INSERT AFTER .uninit;

PROVIDE(start_to_end = __end_block_addr - __start_block_addr);
PROVIDE(end_to_start = __start_block_addr - __end_block_addr);
