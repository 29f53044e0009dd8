//! In a steady state a commit allocates nothing: not at the leader, not at the followers, envelopes included.

use raftbare::replica::{Output, Replica, ReplicaOptions};
use raftbare_tests::values::{id, ids};

use crate::cluster::options;

/// Three replicas that reuse the buffers of their envelopes.
struct Steady {
    replicas: Vec<Replica<[u8; 8]>>,
    /// The receiver, the envelope's length, and its buffer.
    in_flight: Vec<(usize, usize, [u8; 256])>,
    spare: Vec<(usize, usize, [u8; 256])>,
    applied: [u64; 3],
}

impl Steady {
    fn new(options: &ReplicaOptions) -> Self {
        let replicas = (1..=3).map(|node| Replica::start(id(node), options.clone()));
        let mut steady = Self {
            replicas: replicas.collect(),
            in_flight: Vec::with_capacity(1_000),
            spare: Vec::with_capacity(1_000),
            applied: [0; 3],
        };
        steady.replicas[0].create_cluster(&ids(&[1, 2, 3]));
        steady.settle();
        steady
    }

    fn run(&mut self, from: usize) {
        while let Some(batch) = self.replicas[from].next_batch() {
            // A store would write the records: here they are only looked at.
            assert!(
                batch
                    .records()
                    .all(|record| record.position().index.get() > 0)
            );
            for output in self.replicas[from].persisted(batch) {
                match output {
                    Output::Send(to, envelope) => {
                        let mut buffer = [0; 256];
                        let len = envelope
                            .encode(&mut buffer.as_mut_slice())
                            .expect("it fits");
                        let to = usize::try_from(to.get() - 1).expect("small");
                        self.in_flight.push((to, len, buffer));
                    }
                    Output::Apply { payload, .. } => {
                        self.applied[from] += u64::from_le_bytes(*payload);
                    }
                    _ => {}
                }
            }
        }
    }

    fn settle(&mut self) {
        loop {
            (0..3).for_each(|node| self.run(node));
            if self.in_flight.is_empty() {
                return;
            }
            std::mem::swap(&mut self.in_flight, &mut self.spare);
            for (to, len, bytes) in self.spare.drain(..) {
                self.replicas[to]
                    .receive(&bytes[..len])
                    .expect("an envelope");
            }
        }
    }

    /// Commits a command. Every tenth round adds a heartbeat and a read.
    fn commit(&mut self, round: u64) {
        self.replicas[0]
            .propose(1_u64.to_le_bytes())
            .expect("it leads");
        self.settle();
        if round.is_multiple_of(10) {
            self.replicas[0].handle_timeout();
            self.replicas[0].read().expect("it leads");
            self.settle();
        }
    }
}

#[test]
fn a_commit_allocates_nothing() {
    let mut steady = Steady::new(&options());
    // Warm up past 1,024 entries, so that no vector grows during the measurement.
    (0..1_100).for_each(|round| steady.commit(round));
    let mut most = 0;
    for round in 0..800 {
        let measured = allocation_counter::measure(|| steady.commit(round));
        most = most.max(measured.count_total);
    }
    assert_eq!(most, 0, "allocations for a commit");
    steady.replicas[0].handle_timeout();
    steady.settle();
    assert_eq!(steady.applied, [1_900; 3]);
}

#[test]
fn a_commit_allocates_nothing_while_entries_are_kept() {
    let mut options = options();
    options.keep_bytes = 1_000;
    let mut steady = Steady::new(&options);
    let mut most = 0;
    for round in 0..1_000 {
        let measured = allocation_counter::measure(|| steady.commit(round));
        if round > 300 {
            most = most.max(measured.count_total);
        }
        if round % 50 == 49 {
            for replica in &mut steady.replicas {
                let new = replica.begin_snapshot().expect("something is applied");
                assert!(replica.finish_snapshot(new));
                assert!(replica.node().log_start() < replica.node().log().snapshot_position());
            }
            steady.settle();
        }
    }
    assert_eq!(most, 0, "allocations for a commit");
}

/// Commits a thousand commands this often, and then compacts the logs. Returns the bytes that the commits have allocated.
fn write_and_compact(steady: &mut Steady, thousands: usize) -> u64 {
    let writes = allocation_counter::measure(|| {
        for _ in 0..thousands * 100 {
            for _ in 0..10 {
                steady.replicas[0].propose(1_u64.to_le_bytes()).unwrap();
            }
            steady.settle();
        }
    });
    for replica in &mut steady.replicas {
        assert!(replica.compact_log(replica.applied()));
    }
    steady.settle();
    writes.bytes_total
}

#[test]
fn a_busy_replica_gives_back_the_memory_of_a_long_log_and_then_allocates_nothing() {
    let [usual, after_peak] = [3, 60].map(|peak| {
        let mut steady = Steady::new(&options());
        for thousands in [peak, 3, 3, 3] {
            write_and_compact(&mut steady, thousands);
        }
        for thousands in [3, 2, 3] {
            assert_eq!(write_and_compact(&mut steady, thousands), 0);
        }
        -allocation_counter::measure(|| drop(steady.replicas)).bytes_current
    });
    assert!(after_peak <= 2 * usual, "{after_peak} bytes, not {usual}");
}

#[test]
fn an_idle_replica_gives_its_memory_back() {
    let mut options = ReplicaOptions::default();
    options.max_call_entries = 16;
    options.catch_up_bytes = 1 << 30;
    let mut steady = Steady::new(&options);
    for _ in 0..10 {
        for _ in 0..1_000 {
            steady.replicas[0].propose(1_u64.to_le_bytes()).unwrap();
            steady.replicas[0].read().unwrap();
        }
        steady.settle();
    }
    let rest = |steady: &mut Steady| {
        steady.replicas[0].handle_timeout();
        steady.settle();
        for replica in &mut steady.replicas {
            assert!(replica.compact_log(replica.applied()));
        }
        steady.settle();
        steady.replicas.iter_mut().for_each(Replica::shrink_to_fit);
    };
    rest(&mut steady);
    steady.commit(0);
    rest(&mut steady);
    assert_eq!(steady.applied, [10_001; 3]);
    for replica in steady.replicas {
        let replica = Box::new(replica);
        let bytes = -allocation_counter::measure(|| drop(replica)).bytes_current;
        println!("{bytes} bytes");
        assert!(
            bytes <= 4_230,
            "{bytes} bytes. This limit only catches accidents, so a fix may raise it"
        );
    }
}
