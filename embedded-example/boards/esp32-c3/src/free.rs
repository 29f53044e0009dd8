//! [`FreePeripherals`]: the parts of the chip that this package does not use.

/// Declares `FreePeripherals`, and `free_peripherals!`, which takes these out of all peripherals of the chip.
macro_rules! peripherals {
    ($($name:ident,)*) => {
        /// The peripherals that are free for your application, under the names that the HAL gives them.
        #[allow(non_snake_case)]
        #[non_exhaustive]
        pub struct FreePeripherals {
            $(pub $name: esp_hal::peripherals::$name<'static>,)*
        }

        macro_rules! free_peripherals {
            ($parts:ident) => {
                FreePeripherals { $($name: $parts.$name,)* }
            };
        }
    };
}

peripherals! {
    ADC1, TSENS, I2C0, SPI2, I2S0, TWAI0, LEDC, RMT, TIMG1, SYSTIMER,
    DMA_CH0, DMA_CH1, DMA_CH2,
    AES, HMAC, RNG, RSA, SHA, BT, WIFI,
}
