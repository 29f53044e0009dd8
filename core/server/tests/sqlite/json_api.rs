//! A database behind the JSON API.

use raftbare_kit::http::{path_with_token, post};
use raftbare_kit::ports;
use serde_json::json;

use crate::cluster::Cluster;
use crate::scripts::{NAMES, add};

#[tokio::test]
async fn tokens_survive_a_restart_and_failed_sql_is_not_applied() {
    let api = ports::address();
    let listen = api.clone();
    let mut cluster = Cluster::new(1).configure(move |_, it| it.queries().json_api(&listen));
    cluster.start(1).await;
    let milk = json!(add("milk")).to_string();
    let used = path_with_token(&api, &milk).await;
    assert_eq!(post(&api, &used, &milk).await.ok(), "1");
    let unused = path_with_token(&api, &milk).await;
    cluster.stop(1).await;
    cluster.start(1).await;
    assert_eq!(post(&api, &used, &milk).await.ok(), "1");
    for path in [&unused, "/write"] {
        let response = post(&api, path, &milk).await;
        response.assert_fails(422, "not_applied", "UNIQUE constraint failed");
    }
    let names = post(&api, "/query", &json!(NAMES).to_string()).await;
    assert_eq!(names.ok(), r#""milk""#);
    let state = post(&api, "/read", "").await;
    state.assert_fails(422, "not_applied", "use a query");
}
