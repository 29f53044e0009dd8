/* The store spreads its wear over all sectors between the program and the end of STORE. */
MEMORY
{
  FLASH : ORIGIN = 0x00000000, LENGTH = 1024K - 64K - 384K
  STORE : ORIGIN = 0x000F0000, LENGTH = 44K
  RAM   : ORIGIN = 0x20000000, LENGTH = 256K
}

_store_before = 384K;
INCLUDE store.x
INCLUDE stack.x
