/* Puts the statics at the end of RAM, and the stack below them: INCLUDE this behind the MEMORY of `memory.x`. A stack overflow
   then leaves RAM and faults, however large its frame is. */

SECTIONS
{
  /* The linker continues the region after this section. The alignment keeps the padding between statics independent of their
     address, so that the linker's passes converge. */
  .statics_start (((ORIGIN(RAM) + LENGTH(RAM) - (ABSOLUTE(__euninit) - ADDR(.data)))
                   & -MAX(MAX(256, ALIGNOF(.data)), MAX(ALIGNOF(.bss), ALIGNOF(.uninit)))) - 8) (NOLOAD) :
  {
    . += 8;
  } > RAM
} INSERT BEFORE .data;

PROVIDE(_stack_start = ADDR(.statics_start));
PROVIDE(_stack_end = ORIGIN(RAM));

/* Only for programs that use `heap!`: the others choose their statics, and so their stack, by themselves. */
ASSERT(!DEFINED(board_custom_heap) || SIZEOF(.data) + SIZEOF(.bss) + SIZEOF(.uninit) + 32K <= LENGTH(RAM),
  "the heap leaves less than 32 KiB of RAM for the stack: pass a smaller size to heap!");
