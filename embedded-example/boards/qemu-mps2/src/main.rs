//! The firmware for QEMU's mps2-an385. UART 0 is the console, and UARTs 1 to 4 are serial links. There is no LED: the
//! console reports the role. The node ID, a seed and the pace of the timers come from the loader.
#![no_std]
#![no_main]

use qemu_mps2::flash::{self, Flash};
use qemu_mps2::{Machine, uart};
use raftbare::NodeId;
use raftbare_embedded::node::{self, Config, Timing};
use raftbare_embedded::store::Store;

#[cortex_m_rt::entry]
fn main() -> ! {
    qemu_mps2::start(|spawner, machine| {
        if let Ok(task) = run(machine) {
            spawner.spawn(task);
        }
    })
}

#[embassy_executor::task]
async fn run(machine: Machine) {
    let [id, seed] = qemu_mps2::straps();
    let usual = Timing::default();
    let slowdown = qemu_mps2::slowdown();
    let (shortest, longest) = usual.election_ms;
    let config = Config {
        id: NodeId::new(u64::from(id)),
        seed: u64::from(seed),
        // The host may be busy.
        timing: Timing {
            heartbeat_ms: usual.heartbeat_ms * slowdown,
            election_ms: (shortest * slowdown, longest * slowdown),
            answer_ms: 20_000,
        },
    };
    let ports = [1, 2, 3, 4].map(uart::open);
    let layout = board_common::store_layout(flash::BASE);
    let store = Store::new(Flash::new(layout.len()), layout);
    node::run(config, ports, uart::open(0), store, machine).await;
}
