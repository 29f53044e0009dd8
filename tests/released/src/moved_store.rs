//! Opens a flash image whose store was moved by one sector, before stores recorded their addresses.

use anyhow::Result;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::applications::{Bare, Flash, Nobody, simulate};
use crate::boards;

/// The store began one sector later.
const LAYOUT: Layout = Layout {
    start: 3 * 4_096,
    ..boards::LAYOUT
};

#[derive(Default, Serialize, Deserialize)]
struct Sum(i64);

impl StateMachine for Sum {
    type Command = i64;
    type Answer = ();

    fn apply(&mut self, amount: i64, _: &Context) {
        self.0 += amount;
    }
}

/// Boots the board this often, and adds 1 each time. Returns the sum that each boot has found.
pub fn sums(image: Vec<u8>, boots: u64) -> Result<Vec<i64>> {
    let flash = Flash::holding(image);
    let boot = |seed| {
        let service = Service::<Sum>::new();
        let store = Store::new(flash.clone(), LAYOUT);
        let node = service.run_on(Config::new(1, seed).first_nodes(&[1]), &Nobody, store, Bare);
        simulate(node, async {
            let sum = service.read(|sum| sum.0).await?;
            service.write(1).await?;
            // The commit mark, which has the addresses, follows within a second.
            embassy_time::Timer::after_millis(1_500).await;
            Ok(sum)
        })
    };
    (0..boots).map(boot).collect()
}
