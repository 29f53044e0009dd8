//! A node of hiqlite that follows the orders of the comparison. All settings but `wal_sync` are its defaults.

#[path = "../../sqlite/src/orders.rs"]
mod orders;
#[path = "../../sqlite/src/table.rs"]
mod table;

use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use hiqlite::{Client, LogSync, Node, NodeConfig, Param};
use orders::{Place, Store, View, address};

/// A node of hiqlite. `cargo xtask bench --sqlite` starts it
#[derive(Debug, Parser)]
struct Options {
    /// Answer after the fsync of the log
    #[arg(long)]
    fsync: bool,
    #[command(flatten)]
    place: Place,
}

struct Rows(Client);

impl Store for Rows {
    async fn insert(&self, keys: Range<u64>) -> Result<()> {
        let row = |key| vec![Param::Integer(key as i64), Param::Text(table::text(key))];
        if keys.end - keys.start == 1 {
            self.0.execute(table::INSERT, row(keys.start)).await?;
            return Ok(());
        }
        let inserts = keys.map(|key| (table::INSERT, row(key)));
        for inserted in self.0.txn(inserts).await? {
            inserted?;
        }
        Ok(())
    }

    async fn read(&self, key: u64, is_fresh: bool) -> Result<()> {
        let id = vec![Param::Integer(key as i64)];
        let mut rows = match is_fresh {
            true => self.0.query_consistent(table::SELECT, id).await?,
            false => self.0.query_raw(table::SELECT, id).await?,
        };
        let text: String = rows.first_mut().context("no row")?.try_get("text")?;
        ensure!(text == table::text(key), "row {key} has another text");
        Ok(())
    }

    async fn view(&self) -> Result<View> {
        let metrics = self.0.metrics_db().await?;
        Ok(View {
            leader: metrics.current_leader,
            term: metrics.current_term,
            voters: metrics.membership_config.voter_ids().count(),
        })
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let Options { fsync, place } = Options::parse();
    let is_new = !place.directory.exists();
    std::fs::create_dir_all(&place.directory)?;
    let node = |id| Node {
        id,
        addr_raft: address(place.port, id),
        addr_api: address(place.port + 10, id),
    };
    let mut config = NodeConfig {
        node_id: place.id,
        nodes: (1..=place.id.max(3)).map(node).collect(),
        listen_addr_api: "127.0.0.1".into(),
        listen_addr_raft: "127.0.0.1".into(),
        data_dir: place.directory.display().to_string().into(),
        secret_raft: "only for a benchmark".into(),
        secret_api: "only for a benchmark".into(),
        ..NodeConfig::default()
    };
    if fsync {
        config.wal_sync = LogSync::Immediate;
    }
    let client = hiqlite::start_node(config).await?;
    if is_new && place.id == 1 {
        client.wait_until_healthy_db().await;
        client.execute(table::CREATE, Vec::new()).await?;
    }
    orders::serve(Rows(client)).await
}
