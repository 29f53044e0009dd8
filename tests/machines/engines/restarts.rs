//! A restarted engine loads its snapshot, whatever its runtime calls before the first turn.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{Change, Stored};
use raftbare_service::engine::{Ahead, Done, Engine, Job, Options};

use crate::diary::{Command, Diary};

const ID: NodeId = NodeId::new(1);

type DiaryEngine = Engine<Diary, Vec<u8>>;

#[derive(Clone, Default)]
struct Store {
    rows: BTreeMap<u64, Vec<u8>>,
    snapshot: Vec<u8>,
}

impl Store {
    fn restart(&self) -> DiaryEngine {
        let mut stored = Stored::default();
        for (&key, row) in &self.rows {
            stored.load(key, row).expect("the rows are intact");
        }
        Engine::restart(ID, Diary::default(), Options::new(1), stored, 0).expect("it is consistent")
    }

    /// Runs turns and jobs until the engine is idle.
    fn run(&mut self, engine: &mut DiaryEngine) {
        loop {
            assert_eq!(engine.outputs(0, |_| ()), Ok(()));
            let done = match engine.next_job() {
                Some(Job::Store(batch)) => {
                    batch.changes().for_each(|change| self.apply(change));
                    Done::Stored(batch)
                }
                Some(Job::Save(mut new, bytes)) => {
                    new.write(&bytes);
                    self.snapshot = bytes;
                    Done::Saved(new)
                }
                Some(Job::Load(snapshot)) => Done::Loaded(snapshot, self.snapshot.clone()),
                Some(job) => panic!("this node is alone: {job:?}"),
                None if engine.deadline(0) > 0 => return,
                None => continue,
            };
            engine.finish(done);
        }
    }

    fn apply(&mut self, change: Change<'_, Vec<u8>>) {
        match change {
            Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
            Change::Put(key, value) => {
                let mut row = Vec::new();
                value.encode(&mut row).expect("a Vec grows");
                self.rows.insert(key, row);
            }
        }
    }

    fn write(&mut self, engine: &mut DiaryEngine) {
        let request = engine.write_command(&Command::Note, 0);
        request.expect("there is room");
        self.run(engine);
    }
}

/// A node whose snapshot has one command.
fn with_snapshot() -> (Store, DiaryEngine) {
    let mut store = Store::default();
    let mut engine = store.restart();
    assert!(engine.bootstrap(&[ID]));
    store.write(&mut engine);
    assert!(engine.save_soon());
    store.run(&mut engine);
    (store, engine)
}

#[test]
fn a_pause_before_the_first_turn_does_not_skip_the_snapshot() {
    let (mut store, _) = with_snapshot();
    let mut engine = store.restart();
    engine.set_paused(true);
    engine.set_paused(false);
    store.run(&mut engine);
    assert_eq!(engine.machine().commands.len(), 1);
}

#[test]
fn an_entry_of_another_member_waits_for_the_snapshot() {
    let (mut store, mut donor) = with_snapshot();
    let snapshot_index = donor.applied();
    store.clone().write(&mut donor);
    let replay = donor.replay(snapshot_index).expect("a command follows");
    let mut entries = Vec::new();
    replay.encode(&mut entries).expect("a Vec grows");

    let mut engine = store.restart();
    assert_eq!(engine.apply_ahead(&entries), Ahead::Later);
    store.run(&mut engine);
    assert!(matches!(engine.apply_ahead(&entries), Ahead::Applied(_)));
    assert_eq!(engine.machine().commands, donor.machine().commands);
}
