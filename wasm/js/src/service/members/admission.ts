import { reason } from "../error.js";
import type { Applicant, Joining } from "./options.js";

/** `admit` may ask a person, so a refusal stands for this time. */
const VERDICT_MS = 60_000;

/** Asks `admit`, once for each applicant. Applicants repeat their question until they have the answer. */
export class Door {
  readonly #admit: Joining["admit"];
  readonly #cases = new Map<string, { readonly isAdmitted?: boolean; readonly untilMs: number }>();
  /** Why the last call of `admit` has failed. */
  problem: string | undefined;

  constructor(admit: Joining["admit"]) {
    this.#admit = admit;
  }

  /** Returns whether this applicant may join, or nothing while that is open. */
  verdict(applicant: Applicant): boolean | undefined {
    if (this.#admit === undefined) return true;
    for (const [key, { untilMs }] of this.#cases) {
      if (untilMs < performance.now()) this.#cases.delete(key);
    }
    const key = JSON.stringify(applicant);
    if (!this.#cases.has(key)) void this.#decide(key, applicant, this.#admit);
    const { isAdmitted } = this.#cases.get(key)!;
    if (isAdmitted === true) this.#cases.delete(key);
    return isAdmitted;
  }

  async #decide(key: string, applicant: Applicant, admit: NonNullable<Joining["admit"]>): Promise<void> {
    this.#cases.set(key, { untilMs: Infinity });
    let isAdmitted = false;
    try {
      const answer: unknown = await admit(applicant);
      if (typeof answer !== "boolean") throw new TypeError("it must return true or false");
      [isAdmitted, this.problem] = [answer, undefined];
    } catch (error) {
      this.problem = `a node was refused, because \`admit\` has failed: ${reason(error)}`;
    }
    this.#cases.set(key, { isAdmitted, untilMs: performance.now() + VERDICT_MS });
  }
}
