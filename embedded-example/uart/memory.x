/* The program has the first half of the flash. `main.rs` gives the second half to the store. */
MEMORY
{
  BOOT2 : ORIGIN = 0x10000000, LENGTH = 0x100
  FLASH : ORIGIN = 0x10000100, LENGTH = 1024K - 0x100
  RAM   : ORIGIN = 0x20000000, LENGTH = 256K
}
