/* The default HardFault handler. This comes before the endless loop that cortex-m-rt provides, and a program's own handler
   replaces both. */
PROVIDE(HardFault = board_hard_fault);

/* The same for the NMI, if the board's package defines `board_nmi`. */
PROVIDE(board_nmi = DefaultHandler);
PROVIDE(NonMaskableInt = board_nmi);

/* The end of `defmt::panic!`, `unwrap!` and `assert!`. This comes before the default of `defmt.x`, which would report a line of
   defmt's own source, and a program's `#[defmt::panic_handler]` replaces both. */
PROVIDE(_defmt_panic = board_logged_panic);
