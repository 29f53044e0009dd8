import { describe } from "../../check.js";
import { ServiceError } from "../base/error.js";

/** The remedy for an application that is too old. */
export const RELOAD = "load the new program, for example by reloading the page";

/** The version of an application, and the version of its data. */
export class Versions {
  readonly own: number;
  readonly #oldest: number;
  /**
   * The finalized version or, before the first finalization, the highest version in the data. Nodes without
   * `needsVersion` apply each command in the version that its sender names, so they keep working with commands of this
   * version.
   */
  current: number;

  constructor(own = 1, oldest = 1) {
    this.own = own;
    this.#oldest = oldest;
    this.current = oldest;
  }

  /** Returns the version in which to apply a command. `agreed` is the finalized version, or 0 if there is none yet. */
  ofCommand(index: number, written: number, agreed: number): number {
    const version = agreed || written;
    this.check(`command ${index}`, written, version);
    this.current = Math.max(this.current, version);
    return version;
  }

  /** Throws if data was written by a newer version, or needs a version that this application no longer supports. */
  check(what: string, written: number, version: number): void {
    if (written > this.own) throw this.#outdated(what, written);
    if (version >= this.#oldest) return;
    throw new ServiceError(
      "stopped",
      `${what} is of version ${version}, which is below \`oldestVersion\`: first upgrade ` +
        `all nodes with a program that still supports version ${version}`,
    );
  }

  /** Returns the error of an application without `needsVersion` that finds data written with `needsVersion`. */
  cannotFinalize(version: number): ServiceError {
    if (version > this.own) return this.#outdated("the data", version);
    const message = "the data is of a program with `needsVersion`: keep that function in all later programs";
    // A page with a higher version would reload itself forever.
    return new ServiceError("stopped", message, undefined, version === this.own ? "outdated" : undefined);
  }

  #outdated(what: string, version: number): ServiceError {
    const message = `${what} is of version ${version}, and this program has version ${this.own}: ${RELOAD}. This version can only start with other data`;
    return new ServiceError("stopped", message, undefined, "outdated");
  }
}

/** Checks that a value is a version from 1 to `own`. */
export function versionUpTo(own: number, value: unknown, name: string): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= own) return value;
  throw new RangeError(`${name} must be a whole number from 1 to machine.version (${own}), got ${describe(value)}`);
}

/** Checks the options of a machine that concern versions. */
export function checkVersions(machine: Record<string, unknown>): void {
  const { version = 1, needsVersion, oldestVersion, rejectOnError = false } = machine;
  if (!(Number.isInteger(version) && Number(version) >= 1 && Number(version) < 2 ** 32)) {
    throw new RangeError(`machine.version must be a whole number from 1, got ${describe(version)}`);
  }
  if (needsVersion !== undefined && typeof needsVersion !== "function") {
    throw new TypeError(`machine.needsVersion must be a function (command) => version, got ${describe(needsVersion)}`);
  }
  if (typeof rejectOnError !== "boolean")
    versionUpTo(Number(version), rejectOnError, "machine.rejectOnError, unless it is a boolean,");
  if (oldestVersion === undefined) return;
  if (needsVersion === undefined) throw new TypeError("machine.oldestVersion works only with machine.needsVersion");
  versionUpTo(Number(version), oldestVersion, "machine.oldestVersion");
}
