//! [`FreePeripherals`]: the parts of the chip that this package does not use.

board_common::peripherals! {
    embassy_rp:
    ADC, ADC_TEMP_SENSOR, I2C0, I2C1, SPI0, SPI1, PIO0, PIO1, RTC, BOOTSEL, CORE1,
    PWM_SLICE0, PWM_SLICE1, PWM_SLICE2, PWM_SLICE3, PWM_SLICE4, PWM_SLICE5, PWM_SLICE6, PWM_SLICE7,
    DMA_CH0, DMA_CH1, DMA_CH2, DMA_CH3, DMA_CH4, DMA_CH5, DMA_CH6, DMA_CH7, DMA_CH8, DMA_CH9, DMA_CH10,
    DMA_CH11,
    #[cfg(feature = "pico2")] PIO2,
    #[cfg(feature = "pico2")] TRNG,
    #[cfg(feature = "pico2")] POWMAN,
    #[cfg(feature = "pico2")] PWM_SLICE8,
    #[cfg(feature = "pico2")] PWM_SLICE9,
    #[cfg(feature = "pico2")] PWM_SLICE10,
    #[cfg(feature = "pico2")] PWM_SLICE11,
    #[cfg(feature = "pico2")] DMA_CH12,
    #[cfg(feature = "pico2")] DMA_CH13,
    #[cfg(feature = "pico2")] DMA_CH14,
    #[cfg(feature = "pico2")] DMA_CH15,
}
