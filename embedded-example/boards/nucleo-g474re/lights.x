/* The program has 384 KiB of the flash, and the store the last 128 KiB. The first 256 KiB are a bank of their own: a program
   that is larger stalls while the store erases a sector, and has never run, not even on the chip's model.

   This layout overlaps that of the crate `nucleo-g474re`, whose store begins at 0x08040000. Change the layout, in either
   direction, only after `cargo xtask firmware erase nucleo-g474re`. Otherwise a board can start an empty cluster, or revive an
   older store. Erasing deletes the board's data. To keep the cluster's data, keep the application the same, and change one
   board at a time: `remove` it at the console of another board, erase it, flash it, `replace` it, and wait for `healthy`.
   If `remove` fails, or the cluster does not become `healthy`, erase nothing more. */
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
