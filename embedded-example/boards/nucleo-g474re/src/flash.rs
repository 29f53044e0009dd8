//! What the HAL's flash driver leaves out: ECC errors and the option bytes.

use embassy_stm32::pac::{FLASH, RCC, flash::vals::Rdp};

use crate::FLASH_START;

/// The size of each of the two banks.
const BANK_LEN: u32 = 256 * 1024;

/// Reading a word that a power cut has torn raises the NMI. Within the store the read continues, and the store's
/// checksums reject the data. `fault.x` installs this, unless the firmware has its own handler.
#[unsafe(no_mangle)]
extern "C" fn board_nmi() {
    let error = FLASH.eccr().read();
    if !error.eccd() {
        board_common::restart(format_args!("hardfault:nmi"));
    }
    let bank_start = if error.bk_ecc() { BANK_LEN } else { 0 };
    let address = bank_start + error.addr_ecc() % BANK_LEN;
    let is_in_store = board_common::store_ring(FLASH_START).contains(&address);
    // After a corrected error, the register still has the address of that error.
    if !is_in_store && !error.eccc() {
        board_common::restart(format_args!("hardfault:ecc"));
    }
    // Writing ones clears the flags.
    FLASH.eccr().write_value(error);
}

/// Makes the chip boot from flash at any level of PB8. That pin is both BOOT0 and the header's SCL, so an I2C pull-up
/// would start ST's boot loader. On a new chip, this programs the option bytes and resets.
pub(crate) fn disable_boot0_pin() {
    let mut options = FLASH.optr().read();
    // A failed attempt must not cause a reset loop, and the options of a read-protected chip are its owner's choice.
    if !options.n_swboot0() || RCC.csr().read().oblrstf() || options.rdp() != Rdp::LEVEL_0 {
        return;
    }
    options.set_n_swboot0(false);
    options.set_n_boot0(true);
    // Unlocking twice is a bus fault, and a debug probe may have left either lock open.
    if FLASH.cr().read().lock() {
        FLASH.keyr().write_value(0x4567_0123);
        FLASH.keyr().write_value(0xcdef_89ab);
    }
    if FLASH.cr().read().optlock() {
        FLASH.optkeyr().write_value(0x0819_2a3b);
        FLASH.optkeyr().write_value(0x4c5d_6e7f);
    }
    // Error flags of earlier operations would block this one.
    FLASH.sr().write_value(FLASH.sr().read());
    FLASH.optr().write_value(options);
    FLASH.cr().modify(|w| w.set_optstrt(true));
    while FLASH.sr().read().bsy() {}
    FLASH.cr().modify(|w| w.set_obl_launch(true));
}
