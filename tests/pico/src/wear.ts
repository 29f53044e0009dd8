import { type Operation, SECTOR } from "./flash.js";

/** Nanoseconds after the first change of a flash that are not counted: the store is formatted in them. */
export const WARM_UP = 10e9;

// Each sector of the store's ring begins with this, and has the number of sectors at this offset.
const MAGIC = Buffer.from("raftbare\x02");
const SIZE_OFFSET = 10;

/** Sectors that share their erases evenly: the ring of the store, or any other sector alone. */
export interface Area {
  /** The number of the sector. */
  readonly location: number | "ring";
  readonly sectors: number;
  readonly erases: number;
}

/** Counts the erases of a flash, across restarts. */
export class Wear {
  /** When the count begins, in nanoseconds; undefined while the flash is unchanged. */
  since: number | undefined;
  /** For each sector that has changed, the erases that are not part of `advance`. */
  private readonly erases = new Map<number, number>();
  /** Sectors that have not been programmed since their last erase. */
  private readonly blank = new Set<number>();
  /** The known sectors of the ring, and whether each has its header now. */
  private readonly ring = new Map<number, boolean>();
  private newest: { sector: number; size: number; fill: number } | undefined;
  /** Bytes by which the ring has advanced. Each sector of them costs an erase, now or in the next lap. */
  private advance = 0;

  /** Starts a new measurement. */
  reset(now: number): void {
    this.since = now;
    this.erases.clear();
    this.advance = 0;
  }

  record({ kind, start, after }: Operation, now: number): void {
    this.since ??= now + WARM_UP;
    for (let sector = Math.floor(start / SECTOR); sector * SECTOR < start + after.length; sector += 1) {
      const from = Math.max(start, sector * SECTOR);
      if (kind === "erase") this.erase(sector);
      else this.program(sector, from % SECTOR, after.subarray(from - start, (sector + 1) * SECTOR - start));
    }
    if (now < this.since) this.reset(this.since);
  }

  get areas(): Area[] {
    const { newest } = this;
    const areas: Area[] = [];
    let shared = this.advance / SECTOR;
    for (const [sector, erases] of [...this.erases].sort(([one], [other]) => one - other)) {
      const isNearRing = newest !== undefined && Math.abs(sector - newest.sector) < newest.size;
      // The ring is about to open this sector; `advance` counts it then.
      if (isNearRing && erases === 1 && this.blank.has(sector)) continue;
      if (this.ring.has(sector)) shared += erases;
      else areas.push({ location: sector, sectors: 1, erases });
    }
    return newest === undefined ? areas : [{ location: "ring", sectors: newest.size, erases: shared }, ...areas];
  }

  private erase(sector: number): void {
    this.count(sector, 1);
    this.blank.add(sector);
    if (this.ring.has(sector)) this.ring.set(sector, false);
  }

  private program(sector: number, offset: number, bytes: Uint8Array): void {
    this.count(sector, 0);
    this.blank.delete(sector);
    const size = offset === 0 ? ringSize(Buffer.from(bytes)) : undefined;
    if (size !== undefined && this.ring.get(sector) !== true) {
      this.ring.set(sector, true);
      // `advance` accounts for the erase of this sector.
      this.count(sector, -1);
      this.advance += SECTOR - (this.newest?.fill ?? SECTOR);
      this.newest = { sector, size, fill: 0 };
    }
    if (this.newest?.sector !== sector) return;
    const fill = Math.max(this.newest.fill, offset + bytes.findLastIndex((byte) => byte !== 0xff) + 1);
    this.advance += fill - this.newest.fill;
    this.newest.fill = fill;
  }

  private count(sector: number, erases: number): void {
    this.erases.set(sector, Math.max(0, (this.erases.get(sector) ?? 0) + erases));
  }
}

/** The number of sectors in the ring, if the page begins with a header. */
function ringSize(page: Buffer): number | undefined {
  const size = page.readUInt16LE(SIZE_OFFSET);
  return MAGIC.equals(page.subarray(0, MAGIC.length)) && size !== 0 && size !== 0xffff ? size : undefined;
}
