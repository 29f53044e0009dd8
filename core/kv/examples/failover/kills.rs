//! Alternately kills the leader and the follower, under write load.

use std::time::{Duration, Instant};

use raftbare_kit::kv::{Client, Workload, must_wait};
use raftbare_kit::wait::{self, TIMEOUT};
use raftbare_sim::random::Random;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::board::Board;
use crate::servers::Servers;
use crate::writers::{Load, Writers};
use crate::{Options, median};

/// The goals for the pause, in seconds.
const MEDIAN: f64 = 1.0;
const LONGEST: f64 = 3.0;

/// The measurements from one kill to the next.
struct Round {
    kills_leader: bool,
    /// Whether the surviving server kept committing writes.
    has_gone_on: bool,
    /// The longest time without an acknowledgement, in seconds, including during the restart of the killed server.
    pause: f64,
    /// The final period, in which both servers had caught up. `calm_records` counts the records stored by the board then.
    calm: Duration,
    calm_records: u64,
}

struct Cluster {
    board: Board,
    servers: Servers,
    writers: Writers,
    random: Random,
}

/// Returns whether the pauses meet their goals.
pub(crate) async fn run(options: &Options) -> bool {
    let board = Board::start(options).await;
    let servers = Servers::start(options, Some(&board));
    println!("Two servers and an emulated board:");
    servers.until_calm().await;
    let (_sender, addresses) = watch::channel(servers.processes.addresses.clone());
    let mut random = Random::new(1);
    let clients = Workload::start(&addresses, &mut random);
    let writers = Writers::start(&servers, 4, Load::Chain);
    let mut cluster = Cluster {
        board,
        servers,
        writers,
        random,
    };
    cluster.until_written(None).await;
    let begun = Instant::now();
    let mut rounds = Vec::new();
    for number in 1..=options.kills {
        print!("kill {number} of {}: ", options.kills);
        rounds.push(cluster.round(number % 2 == 1).await);
    }
    let Cluster {
        mut board,
        mut servers,
        writers,
        ..
    } = cluster;
    let writes = writers.writes();
    let seconds = begun.elapsed().as_secs();
    writers.end().await;
    let mut client = Client::new(addresses, TIMEOUT);
    let seen = clients.end(&mut client).await;
    println!(
        "{} kills in {seconds} s: {writes} acknowledged writes, none lost. Other clients: {seen}.",
        rounds.len()
    );
    let are_short = print_pauses(&rounds);
    println!(
        "The board stored {} records in all, and {} in the {:.0} s in which both servers were up and had caught up.",
        board.records().await,
        rounds.iter().map(|round| round.calm_records).sum::<u64>(),
        rounds
            .iter()
            .map(|round| round.calm.as_secs_f64())
            .sum::<f64>(),
    );
    // On a busy machine, the follower can fall behind just before a kill, but not each time.
    let has_taken_over = rounds
        .iter()
        .any(|round| round.kills_leader && round.has_gone_on);
    assert!(has_taken_over, "the follower has never taken over");
    assert_eq!(servers.processes.running(), [1, 2]);
    are_short
}

impl Cluster {
    async fn round(&mut self, kills_leader: bool) -> Round {
        let (leader, follower) = self.servers.until_calm().await;
        let (victim, other, role) = match kills_leader {
            true => (leader, follower, "leader"),
            false => (follower, leader, "follower"),
        };
        self.servers.processes[victim].kill();
        let has_gone_on = self.until_written(Some(other)).await;
        self.wait().await;
        self.servers.start_one(victim);
        self.servers.until_calm().await;
        let records = self.board.records().await;
        let calm = Instant::now();
        self.wait().await;
        self.until_written(None).await;
        let round = Round {
            kills_leader,
            has_gone_on,
            calm_records: self.board.records().await - records,
            calm: calm.elapsed(),
            pause: self.writers.take_longest_gap().as_secs_f64(),
        };
        let note = if has_gone_on {
            ""
        } else {
            "; the other server had to wait for it"
        };
        println!(
            "server {victim}, the {role}; pause {:.2} s{note}",
            round.pause
        );
        round
    }

    /// Waits until a new write is acknowledged. Returns `false` if server `lone` must still wait for its peer after
    /// `LONGEST` seconds.
    async fn until_written(&mut self, lone: Option<u64>) -> bool {
        let begun = Instant::now();
        wait::until_some("a write is acknowledged", async || {
            if self.writers.have_written_since(begun) {
                return Some(true);
            }
            let address = &self.servers.processes.addresses[&lone?];
            let is_late = begun.elapsed().as_secs_f64() > LONGEST;
            (is_late && must_wait(address).await).then_some(false)
        })
        .await
    }

    /// Sleeps for a random time, so that kills and restarts occur in every phase of the timers.
    async fn wait(&mut self) {
        sleep(Duration::from_millis(100 + self.random.below(400))).await;
    }
}

fn print_pauses(rounds: &[Round]) -> bool {
    let of = |is_meant: fn(&Round) -> bool| {
        let pauses = || {
            rounds
                .iter()
                .filter(|round| is_meant(round))
                .map(|round| round.pause)
        };
        (median(pauses()), pauses().fold(0.0, f64::max))
    };
    let all = of(|_| true);
    println!("| pause after the kill of | median | longest |\n|---|---:|---:|");
    for (who, (median, longest)) in [
        ("the leader", of(|round| round.kills_leader)),
        ("the follower", of(|round| !round.kills_leader)),
        ("either server", all),
    ] {
        println!("| {who} | {median:.2} s | {longest:.2} s |");
    }
    println!("| goal | below {MEDIAN} s | at most {LONGEST} s |");
    all.0 < MEDIAN && all.1 <= LONGEST
}
