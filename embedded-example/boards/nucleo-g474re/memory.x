/* The program has one half of the flash, the store is in the other one: the chip goes on while it erases that.

   The layout in `lights.x` has room for a larger program, and overlaps this layout. Before you switch, read
   "The flash area of the store" in docs/guides/hardware.md. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 256K
  STORE : ORIGIN = 0x08040000, LENGTH = 44K
  RAM   : ORIGIN = 0x20000000, LENGTH = 128K
}

_store_sector_len = 2K;
_store_snapshot_len = 4K;
_store_after = 212K;
INCLUDE store.x
INCLUDE stack.x
