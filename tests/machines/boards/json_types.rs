//! States that were written for JSON, and that do not survive the encoding of snapshots.

use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

trait Item: Default + Serialize + DeserializeOwned + 'static {}

impl<T: Default + Serialize + DeserializeOwned + 'static> Item for T {}

/// Counts its commands. `true` also adds an item.
#[derive(Default, Serialize, Deserialize)]
struct List<T, Always = ()>(u32, Vec<T>, Always);

impl<T: Item, Always: Item> StateMachine for List<T, Always> {
    type Command = bool;
    type Answer = u32;

    fn apply(&mut self, adds: bool, _: &Context) -> u32 {
        self.1.extend(adds.then(T::default));
        self.0 += 1;
        self.0
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Skipping {
    #[serde(skip_serializing_if = "Option::is_none")]
    due: Option<u8>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    #[default]
    Open,
}

#[derive(Default, Serialize, Deserialize)]
struct Flattened {
    #[serde(flatten)]
    tagged: Tagged,
}

fn is_rejected<T: Item>() {
    let mut cluster = Cluster::<List<T>>::new(3, 1);
    (1..=3).for_each(|id| cluster.power_on(id));
    for (count, service) in (1..).zip(cluster.services.clone()) {
        assert_eq!(cluster.wait(service.write(false)), Ok(count));
        assert_eq!(cluster.wait(service.write(true)), Err(Error::Unreadable));
    }
}

#[test]
fn a_command_after_which_the_state_cannot_be_decoded_is_rejected() {
    is_rejected::<Skipping>();
    is_rejected::<Tagged>();
    is_rejected::<Flattened>();
}

#[test]
fn a_state_that_could_never_be_decoded_keeps_its_log_for_the_corrected_firmware() {
    let mut cluster = Cluster::<List<(), Skipping>>::new(3, 2);
    (1..=3).for_each(|id| cluster.power_on(id));
    let service = cluster.services[0];
    let mut count = cluster.wait(service.write(false)).unwrap();
    cluster.boards.run(2_000);
    let error = service.status().background_error.unwrap().to_string();
    assert!(error.contains("skip_serializing_if"), "{error}");
    assert!(service.status().to_string().ends_with(" degraded"));
    while let Ok(next) = cluster.wait(service.write(false)) {
        assert!(next < 200, "the log was compacted");
        count = next;
    }

    let corrected = [1, 2, 3].map(|id| cluster.install::<List<(), Option<u8>>>(id));
    for more in 1..200 {
        assert_eq!(cluster.wait(corrected[0].write(false)), Ok(count + more));
    }
    assert_eq!(corrected[0].status().background_error, None);
}
