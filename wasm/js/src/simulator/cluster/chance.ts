/** Mixes the bits of a 32-bit number. */
function mix(value: number): number {
  let mixed = value | 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0aaad);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}

/**
 * Returns a pseudo-random number in [0, 1) that depends only on the seed and the purpose. There is no generator state,
 * so a run that is replayed or resumed gets the same numbers.
 */
export function randomFraction(seed: number, ...purpose: readonly number[]): number {
  let mixed = mix(seed ^ 0x9e3779b9);
  for (const part of purpose) mixed = mix(mixed ^ mix(part + 0x6d2b79f5));
  return mixed / 0x1_0000_0000;
}

/** Maps a fraction in [0, 1) to an integer in a range, both ends included. */
export function inRange([min, max]: Range, fraction: number): number {
  return min + Math.floor(fraction * (max - min + 1));
}

/** An inclusive range: minimum and maximum. */
export type Range = readonly [number, number];
