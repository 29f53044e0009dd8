//! A misspelled field in JSON is refused, at the JSON API and from a page.

use raftbare_kit::http::post;
use raftbare_kit::{Cluster, ports};
use raftbare_server::{Context, Queries, StateMachine};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::web::{connect, receive, send};

#[derive(Default, Serialize, Deserialize)]
struct Register {
    value: u64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Put { value: u64, only_if: Option<u64> },
}

#[derive(Serialize, Deserialize)]
enum Query {
    Get(Filter),
}

#[derive(Serialize, Deserialize)]
struct Filter {
    below: Option<u64>,
}

impl StateMachine for Register {
    type Command = Command;
    type Answer = u64;

    fn apply(&mut self, Command::Put { value, only_if }: Command, _: &Context) -> u64 {
        if only_if.is_none_or(|expected| expected == self.value) {
            self.value = value;
        }
        self.value
    }
}

impl Queries for Register {
    type Query = Query;
    type Found = Option<u64>;

    fn find(&self, Query::Get(filter): Query) -> Option<u64> {
        Some(self.value).filter(|value| filter.below.is_none_or(|limit| *value < limit))
    }
}

#[tokio::test]
async fn the_json_api_names_an_unknown_field() {
    let (mut cluster, api) = (Cluster::<Register>::new(1), ports::address());
    let builder = cluster.builder(1).queries().json_api(&api);
    cluster.start_with(1, builder).await;
    cluster.leader().await;
    let written = post(&api, "/write", r#"{"Put": {"value": 1}}"#).await;
    assert_eq!(written.ok(), "1");
    let written = post(&api, "/write", r#"{"Put": {"value": 2, "onlyIf": 7}}"#).await;
    written.assert_fails(400, "not_applied", "unknown field `onlyIf`");
    let found = post(&api, "/query", r#"{"Get": {"Below": 1}}"#).await;
    found.assert_fails(422, "not_applied", "unknown field `Below`");
    let found = post(&api, "/query", r#"{"Get": {"below": 2}}"#).await;
    assert_eq!(found.ok(), "1");
}

#[tokio::test]
async fn a_page_gets_the_name_of_an_unknown_field() {
    const ORIGIN: &str = "http://localhost:8000";
    let (mut cluster, address) = (Cluster::<Register>::new(1), ports::address());
    let builder = cluster.builder(1).web(&address, [ORIGIN]);
    cluster.start_with(1, builder).await;
    let mut socket = connect(&address, ORIGIN).await.unwrap();
    let command = json!({ "Put": { "value": 2, "onlyIf": 7 } });
    let write = json!({ "session": 5, "number": 1, "openFrom": 1, "command": command });
    send(&mut socket, 1, json!({ "write": write })).await;
    let reply = receive(&mut socket).await.to_string();
    assert!(reply.contains("unknown field `onlyIf`"), "{reply}");
    assert_eq!(cluster[1].read(|register| register.value).await, Ok(0));
}
