/** Numbers that follow from a seed: `random(n)` is below n. */
export function randomFrom(seed) {
  let state = seed;
  return (end) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * end);
  };
}

/** Returns the seed of `RAFTBARE_SEED`, or else the seeds from 1 to `last`. */
export function seedsUpTo(last) {
  const { RAFTBARE_SEED } = process.env;
  return RAFTBARE_SEED ? [Number(RAFTBARE_SEED)] : Array.from({ length: last }, (_, index) => index + 1);
}
