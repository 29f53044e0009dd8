//! The simulator's seeded generator, with ranges of `usize`.

#[derive(Debug, Clone)]
pub(crate) struct Random(raftbare_sim::random::Random);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(raftbare_sim::random::Random::new(seed))
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number below `end`. The figures in `docs/reference/performance.md` depend on exactly this mapping.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        (self.next() % end as u64) as usize
    }

    /// Returns `true` once in `times` calls, on average.
    pub(crate) fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }
}
