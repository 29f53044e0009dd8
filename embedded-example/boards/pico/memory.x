/* The store spreads its wear over all sectors between the program and the end of STORE. */
MEMORY
{
  BOOT2 : ORIGIN = 0x10000000, LENGTH = 0x100
  FLASH : ORIGIN = 0x10000100, LENGTH = 2048K - 0x100 - 64K - 1024K
  STORE : ORIGIN = 0x101F0000, LENGTH = 44K
  RAM   : ORIGIN = 0x20000000, LENGTH = 256K
}

_store_before = 1024K;
INCLUDE store.x
INCLUDE stack.x
INCLUDE binary-info.x
