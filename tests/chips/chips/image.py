"""The ELF files that `cargo xtask firmware build` makes."""

import os
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from elftools.elf.elffile import ELFFile
from elftools.elf.sections import SymbolTableSection

DIRECTORY = Path(os.environ.get("RAFTBARE_FIRMWARE", Path(__file__).parents[3] / "target/firmware"))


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
        return Image(
            entry=elf["e_entry"],
            segments={it["p_paddr"]: it.data() for it in elf.iter_segments("PT_LOAD") if it["p_filesz"]},
            symbols={it.name: it["st_value"] for it in table.iter_symbols()},
        )
