/* The flash area of the store, for `memory.x`: INCLUDE this behind its MEMORY, which must have a region STORE. */

/* Every `memory.x` includes this file, so all programs get the handler. */
INCLUDE fault.x

/* The size of the parts that the flash erases, and the limit for the state. `memory.x` can set others before. */
PROVIDE(_store_sector_len = 4K);
PROVIDE(_store_snapshot_len = _store_sector_len);
/* The bytes before and after STORE over which the store spreads its wear. */
PROVIDE(_store_before = 0);
PROVIDE(_store_after = 0);
_store_ring_start = ORIGIN(STORE) - _store_before;
_store_ring_end = ORIGIN(STORE) + LENGTH(STORE) + _store_after;
_store_start = ORIGIN(STORE);
_store_len = LENGTH(STORE);
memory_x_must_include_store_x = _store_start;

ASSERT(_store_ring_start >= ORIGIN(FLASH) + LENGTH(FLASH) || _store_ring_end <= ORIGIN(FLASH),
  "memory.x: the region STORE, with _store_before and _store_after, overlaps FLASH, so the store would erase the program: make FLASH shorter. Moving or shrinking the store loses the data of boards that have run");
ASSERT(_store_start % _store_sector_len == 0 && _store_len % _store_sector_len == 0,
  "memory.x: the region STORE must begin and end with a sector of the flash: see _store_sector_len");
ASSERT(_store_before % _store_sector_len == 0 && _store_after % _store_sector_len == 0 && _store_before <= _store_start,
  "memory.x: _store_before and _store_after must be numbers of whole sectors");
ASSERT(_store_snapshot_len % _store_sector_len == 0 && _store_snapshot_len > 0,
  "memory.x: _store_snapshot_len must be a number of whole sectors");
ASSERT(_store_len >= 5 * _store_sector_len + 2 * _store_snapshot_len,
  "memory.x: the region STORE is too short: it needs five sectors, and room for two snapshots");
