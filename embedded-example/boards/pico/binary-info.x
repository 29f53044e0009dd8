/* Tells `picotool save` where the program ends, so that it leaves out the store. The feature `binary-info` of embassy-rp
   would fail to link with each application's own `memory.x` that lacks its sections. */
SECTIONS
{
  .binary_info : ALIGN(4)
  {
    /* The header, between its two markers. */
    LONG(0x7188ebf2);
    LONG(_binary_info_list); LONG(_binary_info_list + 4); LONG(_binary_info_mappings);
    LONG(0xe71aa390);
    _binary_info_list = .;
    LONG(_binary_end_entry);
    _binary_end_entry = .;
    SHORT(5); SHORT(0x5052); LONG(0x68f465de); /* an integer with the tag "RP": the end of the program */
    LONG(LOADADDR(.data) + SIZEOF(.data));
    /* No entry is in RAM, so this table has only its terminator. */
    _binary_info_mappings = .;
    LONG(0); LONG(0); LONG(0);
  } > FLASH
} INSERT AFTER .vector_table;

_stext = ADDR(.binary_info) + SIZEOF(.binary_info);
