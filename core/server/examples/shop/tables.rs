//! [`Shop`]: the tables, the commands that change them, and the queries of the page.

use raftbare_server::Context;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, DatabaseQueries};
use serde::{Deserialize, Serialize};

pub(crate) struct Shop;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)] // otherwise, a misspelled field in JSON is ignored
pub(crate) enum Command {
    Buy { customer: String, product: String },
    Restock { product: String, count: u16 },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    Ordered { order: i64 },
    Restocked,
    NotAvailable,
}

impl Database for Shop {
    type Command = Command;
    type Answer = Answer;
    const SERVICE_NAME: &str = "shop";
    const SCHEMA: &[&str] = &["
        CREATE TABLE products (name TEXT PRIMARY KEY, cents INTEGER, stock INTEGER);
        CREATE TABLE orders (id INTEGER PRIMARY KEY, customer TEXT, product TEXT, cents INTEGER);
        INSERT INTO products VALUES ('Chair', 4900, 8), ('Lamp', 2450, 2), ('Table', 18000, 3);"];

    // A command is one transaction: the last lamp is sold only once.
    fn apply(tables: &Connection, command: Command, _: &Context) -> Result<Answer> {
        let change = |product: &str, by: i64| -> Result<bool> {
            let sql = "UPDATE products SET stock = stock + ?2 WHERE name = ?1 AND stock + ?2 >= 0";
            Ok(tables.prepare_cached(sql)?.execute((product, by))? == 1)
        };
        match command {
            Command::Buy { customer, product } if change(&product, -1)? => {
                let mut order = tables.prepare_cached(
                    "INSERT INTO orders (customer, product, cents)
                     SELECT ?1, name, cents FROM products WHERE name = ?2",
                )?;
                let order = order.insert((customer, product))?;
                Ok(Answer::Ordered { order })
            }
            Command::Restock { product, count } if change(&product, count.into())? => {
                Ok(Answer::Restocked)
            }
            _ => Ok(Answer::NotAvailable),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Query {
    /// The products, with their stock and price.
    Products,
    /// The ten best customers, with the number and the sum of their orders.
    BestCustomers,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Line {
    name: String,
    count: i64,
    cents: i64,
}

impl DatabaseQueries for Shop {
    type Query = Query;
    type Found = Vec<Line>;

    fn find(tables: &Connection, query: Query) -> Result<Vec<Line>> {
        let mut select = tables.prepare_cached(match query {
            Query::Products => "SELECT name, stock, cents FROM products ORDER BY name",
            Query::BestCustomers => {
                "SELECT customer, count(*), sum(cents) FROM orders GROUP BY 1 ORDER BY 3 DESC, 1 LIMIT 10"
            }
        })?;
        let lines = select.query_map([], |row| {
            let (name, count, cents) = row.try_into()?;
            Ok(Line { name, count, cents })
        })?;
        lines.collect()
    }
}
