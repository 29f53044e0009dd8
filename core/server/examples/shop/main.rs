//! A shop with its stock and orders in SQLite. Start three nodes, in three terminals, and order a lamp:
//!
//! ```sh
//! cargo run -p raftbare-server --features sqlite,web --example shop -- 1   # then 2 and 3
//! cargo run -p raftbare-server --features sqlite,web --example shop -- buy Lamp
//! ```
//!
//! Serve `shop.html` at <http://localhost:8000>, beside a `node_modules` with the npm package. Stop a node with Ctrl-C: the
//! page keeps working, and the node prints the command with which `sqlite3` shows its orders. The nodes keep their data in
//! the working directory.

mod tables;

use std::env;
use std::error::Error;

use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Client, Service};
use tables::{Command, Shop};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // The port of node 1 for browsers. The next five ports are used, too.
    let first: u16 = env::var("SHOP_PORT").map_or(Ok(7191), |port| port.parse())?;
    let website = env::var("SHOP_WEBSITE").unwrap_or("http://localhost:8000".into());
    let address = |id: u16| format!("127.0.0.1:{}", first + 2 + id);
    let id = match &env::args().skip(1).collect::<Vec<_>>()[..] {
        [id] if ["1", "2", "3"].contains(&&**id) => id.parse::<u16>()?,
        [what, product] if what == "buy" => {
            let shop = Client::<Sqlite<Shop>>::open([1, 2, 3].map(address)).await?;
            let customer = "terminal".into();
            let product = product.clone();
            println!(
                "{:?}",
                shop.write(Command::Buy { customer, product }).await?
            );
            return Ok(());
        }
        _ => return Err("usage: shop 1|2|3, or shop buy PRODUCT".into()),
    };

    let directory = env::current_dir()?.join(format!("raftbare-shop-{first}-{id}"));
    let shop = Service::<Sqlite<Shop>>::builder(id.into(), &directory)
        .first_nodes((1..=3).map(|id| (id.into(), address(id))))
        .web(format!("127.0.0.1:{}", first - 1 + id), [website])
        .queries()
        .start()
        .await?;
    println!("Node {id} runs. Ctrl-C stops it.");
    tokio::select! {
        _ = tokio::signal::ctrl_c() => shop.shutdown().await?,
        stop = shop.stopped() => return Err(stop.into()),
    }
    let file = directory.join("state.sqlite");
    println!(
        "\nsqlite3 -readonly -box '{}' 'SELECT * FROM orders'",
        file.display()
    );
    Ok(())
}
