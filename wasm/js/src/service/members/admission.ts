import { reason } from "../base/error.js";
import type { Applicant, Joining } from "../runtime/member-options.js";

/** How long a verdict is cached. `admit` may prompt a user, who must not be asked again at each retry. */
const VERDICT_TTL_MS = 60_000;

/** Calls `admit` once for each applicant. Applicants repeat their join request until they get a response. */
export class Admission {
  readonly #admit: Joining["admit"];
  /** The verdicts by applicant. `isAdmitted` is missing while `admit` runs. */
  readonly #verdicts = new Map<string, { readonly isAdmitted?: boolean; readonly untilMs: number }>();
  /** Why the last call of `admit` has failed. */
  problem: string | undefined;

  constructor(admit: Joining["admit"]) {
    this.#admit = admit;
  }

  /** Returns whether the applicant may join, or `undefined` while the decision is pending. */
  verdict(applicant: Applicant): boolean | undefined {
    if (this.#admit === undefined) return true;
    for (const [key, { untilMs }] of this.#verdicts) {
      if (untilMs < performance.now()) this.#verdicts.delete(key);
    }
    const key = JSON.stringify(applicant);
    if (!this.#verdicts.has(key)) void this.#decide(key, applicant, this.#admit);
    const { isAdmitted } = this.#verdicts.get(key)!;
    if (isAdmitted === true) this.#verdicts.delete(key);
    return isAdmitted;
  }

  async #decide(key: string, applicant: Applicant, admit: NonNullable<Joining["admit"]>): Promise<void> {
    this.#verdicts.set(key, { untilMs: Infinity });
    let isAdmitted = false;
    try {
      const result: unknown = await admit(applicant);
      if (typeof result !== "boolean") throw new TypeError("it must return true or false");
      [isAdmitted, this.problem] = [result, undefined];
    } catch (error) {
      this.problem = `a node was refused, because \`admit\` has failed: ${reason(error)}`;
    }
    this.#verdicts.set(key, { isAdmitted, untilMs: performance.now() + VERDICT_TTL_MS });
  }
}
