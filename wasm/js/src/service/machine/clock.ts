/** Changes each field of a date. Backwards, because generators of IDs remember the latest time. */
const SHIFT_MS = 400 * 86_400_000 + 3_661_001;

const READINGS = ["instant", "zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"] as const;

/** Runs a function while `Date` and `Temporal.Now` show another time. A clock that it keeps is right again afterwards. */
export function inThePast<Result>(run: () => Result, shiftMs = SHIFT_MS): Result {
  const Real = Date;
  const now = (): number => Real.now() - shiftMs;
  const Shifted = new Proxy(Real, {
    get: (_, key) => (key === "now" ? now : Reflect.get(Real, key)),
    construct: (_, args, Class) => Reflect.construct(Real, args.length > 0 ? args : [now()], Class),
  });
  // Some of the supported browsers lack `Temporal`.
  const Now = globalThis.Temporal?.Now;
  const readings = Now === undefined ? [] : READINGS.map((name) => [name, Now[name]] as const);
  Reflect.set(globalThis, "Date", Shifted);
  for (const [name, read] of readings)
    Reflect.set(Now, name, (zone?: string) => read(zone).subtract({ milliseconds: shiftMs }));
  try {
    return run();
  } finally {
    shiftMs = 0;
    Reflect.set(globalThis, "Date", Real);
    for (const [name, read] of readings) Reflect.set(Now, name, read);
  }
}
