"""The ELF files that `cargo xtask firmware build` makes."""

import hashlib
import os
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from elftools.elf.elffile import ELFFile
from elftools.elf.sections import SymbolTableSection

DIRECTORY = Path(os.environ.get("RAFTBARE_FIRMWARE", Path(__file__).parents[3] / "target/firmware"))
ELF_HASH_OFFSET = 144
"""Where `espflash` writes the SHA-256 of the ELF file into the descriptor of an ESP32's application."""


@dataclass(frozen=True)
class Image:
    entry: int
    segments: dict[int, bytes]
    """The contents, by load address."""
    symbols: dict[str, int]


@cache
def load(name: str) -> Image:
    path = DIRECTORY / f"{name}.elf"
    if not path.exists():
        raise FileNotFoundError(f"{path} is missing: run `cargo xtask chips`")
    with path.open("rb") as file:
        elf = ELFFile(file)
        table = elf.get_section_by_name(".symtab")
        assert isinstance(table, SymbolTableSection)
        image = Image(
            entry=elf["e_entry"],
            segments={it["p_paddr"]: it.data() for it in elf.iter_segments("PT_LOAD") if it["p_filesz"]},
            symbols={it.name: it["st_value"] for it in table.iter_symbols()},
        )
    if descriptor := image.symbols.get("esp_app_desc"):
        patch(image, descriptor + ELF_HASH_OFFSET, hashlib.sha256(path.read_bytes()).digest())
    return image


def patch(image: Image, address: int, data: bytes) -> None:
    start = max(start for start in image.segments if start <= address)
    segment, offset = image.segments[start], address - start
    image.segments[start] = segment[:offset] + data + segment[offset + len(data) :]
