// Reports mistakes that must not throw, because working programs contain them.

const warned = new Set<string>();

/** Prints the first warning about a function of the API. A call in a loop would otherwise flood the console. */
export function warnOnce(caller: string, problem: string): void {
  if (warned.has(caller)) return;
  warned.add(caller);
  console.warn(`raftbare: ${caller} ${problem}`);
}

/** Warns of the options that are not `known`. An option that is `undefined` counts as absent. */
export function warnOfUnknown(caller: string, options: object, known: readonly string[]): void {
  const given = options as Record<string, unknown>;
  const unknown = Object.keys(given).filter((name) => !known.includes(name) && given[name] !== undefined);
  if (unknown.length > 0) warnOnce(caller, `ignores \`${unknown.join("`, `")}\`: its options are ${known.join(", ")}`);
}
