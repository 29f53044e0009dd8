//! The table of boards.

use super::{image_format::ImageFormat, sizes::Sizes, uf2::Family};
use anyhow::{Context, Result};
use std::collections::BTreeMap;

/// A firmware for a board.
pub(crate) struct Board {
    pub(crate) name: &'static str,
    /// The package in `embedded-example/boards`, and its program.
    pub(crate) package: &'static str,
    /// The program of a witness, which is the second one of its package.
    pub(crate) witness: Option<&'static str>,
    /// Whether it is an application, which the tests build outside of this repository.
    pub(crate) is_example: bool,
    pub(crate) features: &'static [&'static str],
    pub(crate) target: &'static str,
    /// The name of the chip for debug probes; `None` for an emulator.
    pub(crate) chip: Option<&'static str>,
    /// The start and the end of the addresses at which an image can have its code.
    pub(crate) code: (u32, u32),
    /// The image format that users install; `None` for an emulator.
    pub(crate) format: Option<ImageFormat>,
    /// The limits for the firmware in tests. They are about 5 % above the last release.
    pub(crate) limits: Sizes,
}

impl Board {
    /// The witness for the same board.
    const fn witness(self, name: &'static str, limits: Sizes) -> Self {
        Self {
            name,
            witness: Some(name),
            limits,
            ..self
        }
    }

    /// Whether tests run this firmware in QEMU or on the emulated Pico, which has no wireless chip.
    pub(crate) fn is_emulated(&self) -> bool {
        [QEMU.chip, PICO.chip].contains(&self.chip) && self.features != WIRELESS
    }

    /// Whether `cargo xtask firmware emulate` runs programs for this board's chip.
    pub(crate) fn has_script_emulator(&self) -> bool {
        self.chip == PICO.chip
    }

    pub(crate) fn program(&self) -> &'static str {
        self.witness.unwrap_or(self.package)
    }
}

const PICO: Board = Board {
    name: "pico",
    package: "pico",
    witness: None,
    is_example: false,
    features: &[],
    target: "thumbv6m-none-eabi",
    chip: Some("RP2040"),
    code: (0x1000_0000, 0x2010_0000),
    format: Some(ImageFormat::Uf2(Family::Rp2040)),
    limits: Sizes::new(210_600, 76_100),
};

const PICO_2: Board = Board {
    name: "pico2",
    package: "pico2",
    target: "thumbv8m.main-none-eabihf",
    chip: Some("RP235x"),
    format: Some(ImageFormat::Uf2(Family::Rp2350)),
    limits: Sizes::new(204_900, 76_100),
    ..PICO
};

const QEMU: Board = Board {
    name: "qemu-mps2",
    package: "qemu-mps2",
    witness: None,
    is_example: false,
    features: &[],
    target: "thumbv7m-none-eabi",
    chip: None,
    code: (0, 0x40_0000),
    format: None,
    limits: Sizes::new(185_600, 77_600),
};

const ESP: Board = Board {
    name: "esp32-c3",
    package: "esp32-c3",
    witness: None,
    is_example: false,
    features: &[],
    target: "riscv32imc-unknown-none-elf",
    chip: Some("esp32c3"),
    code: (0x4000_0000, 0x4280_0000),
    format: Some(ImageFormat::Elf),
    limits: Sizes::new(282_000, 73_000),
};

const NRF: Board = Board {
    name: "nrf52840-dk",
    package: "nrf52840-dk",
    witness: None,
    is_example: false,
    features: &[],
    target: "thumbv7em-none-eabihf",
    chip: Some("nRF52840_xxAA"),
    code: (0, 0x10_0000),
    format: Some(ImageFormat::Hex),
    limits: Sizes::new(205_000, 79_300),
};

const NUCLEO: Board = Board {
    name: "nucleo-g474re",
    package: "nucleo-g474re",
    witness: None,
    is_example: false,
    features: &[],
    target: "thumbv7em-none-eabihf",
    chip: Some("STM32G474RETx"),
    code: (0x0800_0000, 0x0808_0000),
    format: Some(ImageFormat::Hex),
    limits: Sizes::new(192_400, 73_800),
};

const PICO_WITNESS: Board = PICO.witness("pico-witness", Sizes::new(105_300, 70_900));
const PICO_2_WITNESS: Board = PICO_2.witness("pico2-witness", Sizes::new(101_500, 70_900));

/// The feature for boards with a wireless chip.
const WIRELESS: &[&str] = &["wireless"];

/// Adjacent entries with the same chip and features are built together.
static BOARDS: [Board; 22] = [
    QEMU,
    QEMU.witness("qemu-witness", Sizes::new(86_600, 70_700)),
    PICO,
    PICO_WITNESS,
    Board {
        name: "pico-lights",
        package: "pico-lights",
        limits: Sizes::new(298_000, 78_800),
        ..PICO
    },
    Board {
        name: "pico-pump",
        package: "pico-pump",
        is_example: true,
        limits: Sizes::new(303_000, 79_400),
        ..PICO
    },
    Board {
        name: "pico-junction",
        package: "pico-junction",
        is_example: true,
        limits: Sizes::new(250_000, 70_500),
        ..PICO
    },
    Board {
        name: "pico-tank",
        package: "pico-tank",
        is_example: true,
        limits: Sizes::new(250_000, 69_800),
        ..PICO
    },
    Board {
        name: "pico-defmt",
        package: "pico-defmt",
        // Its manifest has this feature, too. Named here, it keeps the package out of the others' build.
        features: &["raftbare-embedded/defmt"],
        limits: Sizes::new(267_000, 70_500),
        ..PICO
    },
    Board {
        name: "pico-w",
        features: WIRELESS,
        ..PICO
    },
    Board {
        name: "pico-w-witness",
        features: WIRELESS,
        ..PICO_WITNESS
    },
    PICO_2,
    PICO_2_WITNESS,
    Board {
        name: "pico2-w",
        features: WIRELESS,
        ..PICO_2
    },
    Board {
        name: "pico2-w-witness",
        features: WIRELESS,
        ..PICO_2_WITNESS
    },
    ESP,
    ESP.witness("esp32-c3-witness", Sizes::new(154_400, 67_400)),
    NRF,
    NRF.witness("nrf52840-dk-witness", Sizes::new(100_800, 73_900)),
    NUCLEO,
    NUCLEO.witness("nucleo-g474re-witness", Sizes::new(90_000, 68_500)),
    Board {
        name: "nucleo-g474re-pump",
        package: "nucleo-g474re-pump",
        limits: Sizes::new(277_800, 77_300),
        ..NUCLEO
    },
];

pub(crate) fn names() -> Vec<&'static str> {
    BOARDS.iter().map(|board| board.name).collect()
}

/// The packages of the boards.
pub(crate) fn packages() -> Vec<&'static str> {
    package_targets().into_keys().collect()
}

/// The target of each package.
pub(crate) fn package_targets() -> BTreeMap<&'static str, &'static str> {
    BOARDS.iter().map(|it| (it.package, it.target)).collect()
}

/// The boards that are built together.
pub(crate) fn groups() -> impl Iterator<Item = &'static [Board]> {
    BOARDS.chunk_by(|one, next| (one.chip, one.features) == (next.chip, next.features))
}

pub(crate) fn find(name: &str) -> Result<&'static Board> {
    let board = BOARDS.iter().find(|board| board.name == name);
    board.with_context(|| format!("there is no board {name}"))
}
