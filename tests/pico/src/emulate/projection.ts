import { FLASH_START, SECTOR } from "../flash.js";
import { type Area, FIRST_START, type Wear } from "../wear.js";

/** Erases that a sector of a Pico's flash is rated for. */
const CYCLES = 100_000;
const DAYS = 365.25;
/** In seconds. */
const YEAR = DAYS * 24 * 3600;
/** Fewer erases than this are no reliable rate. */
const RELIABLE = 3;
const BAR = 20;

/** The future of a flash, if the counted stretch repeats forever. */
export class Projection {
  /** Years until the first sector is worn out. */
  readonly years: number;
  /** The same with one more erase in each area: the count may have ended just before it. */
  readonly leastYears: number;
  private readonly seconds: number;
  private readonly areas: Area[];

  constructor(
    private readonly board: number,
    wear: Wear,
    now: number,
  ) {
    this.seconds = Math.max(0, now - (wear.since ?? 0)) / 1e9;
    this.areas = wear.areas;
    this.years = Math.min(...this.areas.map((area) => this.life(area)));
    // Without any change so far, the next erase can hit any single sector.
    const areas = this.areas.length > 0 ? this.areas : [{ place: 0, sectors: 1, erases: 0 }];
    this.leastYears = Math.min(...areas.map((area) => this.life({ ...area, erases: area.erases + 1 })));
  }

  /** Fails unless the count shows that the flash lasts this long. */
  require(years: number): void {
    if (this.leastYears >= years) return;
    const flash = `the flash of board ${this.board}`;
    if (this.areas.some((area) => this.life({ ...area, erases: area.erases - 1 }) < years)) {
      throw new Error(`${flash} is projected to last ${span(this.years)}, not ${span(years)}: write less often`);
    }
    throw new Error(
      `too little was counted to tell whether ${flash} lasts ${span(years)}: run longer before this line`,
    );
  }

  lines(): string[] {
    const title = `Flash of board ${this.board}`;
    if (this.seconds === 0) {
      return [
        `${title}: nothing counted. The count begins ${FIRST_START / 1e9} s after the first write, or at \`measure flash\`.`,
      ];
    }
    const worst = this.areas.find((area) => this.life(area) === this.years);
    const time = `${figure(this.seconds)} s`;
    if (worst === undefined) return [`${title}: no write in ${time}, which is too little for a projection.`];
    const rows = this.areas.map((area) => {
      const life = this.life(area);
      const bar = area.erases === 0 ? "" : "#".repeat(Math.ceil(BAR * (this.years / life)));
      return row(name(area), figure(area.erases), bar, figure(CYCLES / life), span(life));
    });
    return [
      `${title}, which wears fastest: a projection from ${time}, if they repeat forever`,
      row("sector", "erases", "wear per sector", "after a year", `${figure(CYCLES)} after`),
      ...rows,
      `With one more erase, the projection would be ${span(this.leastYears)}.`,
      ...(worst.erases < RELIABLE ? ["Few erases were counted, so the rate is rough."] : []),
    ];
  }

  private life({ erases, sectors }: Area): number {
    return erases <= 0 ? Infinity : (CYCLES * sectors * this.seconds) / erases / YEAR;
  }
}

function row(sector: string, erases: string, bar: string, yearly: string, life: string): string {
  return `  ${sector.padEnd(12)}${erases.padStart(7)}  ${bar.padEnd(BAR)}${yearly.padStart(14)}${life.padStart(16)}`;
}

function name({ place, sectors }: Area): string {
  return place === "ring" ? `ring of ${sectors}` : `0x${(FLASH_START + place * SECTOR).toString(16)}`;
}

function span(years: number): string {
  if (years === Infinity) return "-";
  const [count, unit] = years < 1 ? [figure(years * DAYS), "day"] : [figure(years), "year"];
  return `${count} ${unit}${count === "1" ? "" : "s"}`;
}

function figure(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
