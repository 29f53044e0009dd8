/* The program has 384 KiB of the flash, and the store the last 128 KiB. This overlaps the layout of the crate `nucleo-g474re`.
   Before you switch, or if your program exceeds 256 KiB, read "The flash area of the store" in raftbare's docs/guides/hardware.md. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 384K
  STORE : ORIGIN = 0x08060000, LENGTH = 44K
  RAM   : ORIGIN = 0x20000000, LENGTH = 128K
}

_store_sector_len = 2K;
_store_snapshot_len = 4K;
_store_after = 84K;
/* Up to 16 KiB of what the stack has beyond this become a spare heap. */
_stack_kept = 40K;
INCLUDE store.x
INCLUDE stack.x
