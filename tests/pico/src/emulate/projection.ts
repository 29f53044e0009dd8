import { FLASH_START, SECTOR } from "../flash.js";
import { type Area, WARM_UP, type Wear } from "../wear.js";

/** Erases that a sector of a Pico's flash is rated for. */
const ENDURANCE = 100_000;
const DAYS_PER_YEAR = 365.25;
/** In seconds. */
const YEAR = DAYS_PER_YEAR * 24 * 3600;
/** Fewer erases than this do not give a reliable rate. */
const MIN_RELIABLE_ERASES = 3;
const BAR_WIDTH = 20;

/** The projected lifetime of a flash, if the measured interval repeats forever. */
export class Projection {
  /** Years until the first sector is worn out. */
  readonly years: number;
  /** The same with one more erase in each area: the count may have ended just before it. */
  readonly pessimisticYears: number;
  private readonly seconds: number;
  private readonly areas: Area[];

  constructor(
    private readonly board: number,
    wear: Wear,
    now: number,
  ) {
    this.seconds = Math.max(0, now - (wear.since ?? 0)) / 1e9;
    this.areas = wear.areas;
    this.years = Math.min(...this.areas.map((area) => this.lifetime(area)));
    // Without any change so far, the next erase can hit any single sector.
    const areas = this.areas.length > 0 ? this.areas : [{ location: 0, sectors: 1, erases: 0 }];
    this.pessimisticYears = Math.min(...areas.map((area) => this.lifetime({ ...area, erases: area.erases + 1 })));
  }

  /** Fails unless the count shows that the flash lasts this long. */
  require(years: number): void {
    if (this.pessimisticYears >= years) return;
    const flash = `the flash of board ${this.board}`;
    // The flash fails only if it also would with one erase less: the measurement may have ended just after an erase.
    if (this.areas.some((area) => this.lifetime({ ...area, erases: area.erases - 1 }) < years)) {
      throw new Error(
        `${flash} is projected to last ${formatYears(this.years)}, not ${formatYears(years)}: write less often`,
      );
    }
    throw new Error(
      `too little was counted to tell whether ${flash} lasts ${formatYears(years)}: run longer before this line`,
    );
  }

  lines(): string[] {
    const title = `Flash of board ${this.board}`;
    if (this.seconds === 0) {
      return [
        `${title}: nothing counted. The count begins ${WARM_UP / 1e9} s after the first write, or at \`measure flash\`.`,
      ];
    }
    const worst = this.areas.find((area) => this.lifetime(area) === this.years);
    const time = `${formatNumber(this.seconds)} s`;
    if (worst === undefined) return [`${title}: no write in ${time}, which is too little for a projection.`];
    const rows = this.areas.map((area) => {
      const lifetime = this.lifetime(area);
      const bar = area.erases === 0 ? "" : "#".repeat(Math.ceil(BAR_WIDTH * (this.years / lifetime)));
      return row(name(area), formatNumber(area.erases), bar, formatNumber(ENDURANCE / lifetime), formatYears(lifetime));
    });
    return [
      `${title}, which wears fastest: a projection from ${time}, if they repeat forever`,
      row("sector", "erases", "wear per sector", "after a year", `${formatNumber(ENDURANCE)} after`),
      ...rows,
      `With one more erase, the projection would be ${formatYears(this.pessimisticYears)}.`,
      ...(worst.erases < MIN_RELIABLE_ERASES ? ["Few erases were counted, so the rate is rough."] : []),
    ];
  }

  private lifetime({ erases, sectors }: Area): number {
    return erases <= 0 ? Infinity : (ENDURANCE * sectors * this.seconds) / erases / YEAR;
  }
}

function row(sector: string, erases: string, bar: string, yearly: string, lifetime: string): string {
  return `  ${sector.padEnd(12)}${erases.padStart(7)}  ${bar.padEnd(BAR_WIDTH)}${yearly.padStart(14)}${lifetime.padStart(16)}`;
}

function name({ location, sectors }: Area): string {
  return location === "ring" ? `ring of ${sectors}` : `0x${(FLASH_START + location * SECTOR).toString(16)}`;
}

function formatYears(years: number): string {
  if (years === Infinity) return "-";
  const [count, unit] = years < 1 ? [formatNumber(years * DAYS_PER_YEAR), "day"] : [formatNumber(years), "year"];
  return `${count} ${unit}${count === "1" ? "" : "s"}`;
}

function formatNumber(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
