//! A float in JSON keeps its last digit, at the JSON API and from a page.

use raftbare_kit::http::post;
use raftbare_kit::{Cluster, ports};
use raftbare_server::{Context, Queries, StateMachine};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::web::{connect, receive, send};

/// Without `float_roundtrip`, serde_json reads this as the next float.
const FLOAT: f64 = 94.714_285_714_285_71;

/// Responds with the bits of a float, which no JSON parser rounds.
#[derive(Default, Serialize, Deserialize)]
struct Bits(u64);

impl StateMachine for Bits {
    type Command = f64;
    type Answer = u64;

    fn apply(&mut self, float: f64, _: &Context) -> u64 {
        self.0 = float.to_bits();
        self.0
    }
}

impl Queries for Bits {
    type Query = f64;
    type Found = u64;

    fn find(&self, float: f64) -> u64 {
        float.to_bits()
    }
}

#[tokio::test]
async fn the_json_api_reads_a_float_exactly() {
    let (mut cluster, api) = (Cluster::<Bits>::new(1), ports::address());
    let builder = cluster.builder(1).queries().json_api(&api);
    cluster.start_with(1, builder).await;
    cluster.leader().await;
    for path in ["/write", "/query"] {
        let response = post(&api, path, &json!(FLOAT).to_string()).await;
        assert_eq!(response.ok(), FLOAT.to_bits().to_string(), "{path}");
    }
}

#[tokio::test]
async fn a_float_from_a_page_is_read_exactly() {
    const ORIGIN: &str = "http://localhost:8000";
    let (mut cluster, address) = (Cluster::<Bits>::new(1), ports::address());
    let builder = cluster.builder(1).web(&address, [ORIGIN]);
    cluster.start_with(1, builder).await;
    cluster.leader().await;
    let mut socket = connect(&address, ORIGIN).await.unwrap();
    let write = json!({ "session": 5, "number": 1, "openFrom": 1, "command": FLOAT });
    send(&mut socket, 1, json!({ "write": write })).await;
    let reply = receive(&mut socket).await;
    let stored = cluster[1].read(|bits| bits.0).await;
    assert_eq!(stored, Ok(FLOAT.to_bits()), "{reply}");
}

/// The tests are built with all features, so the tests above pass as long as any feature enables `float_roundtrip`.
/// Under Wine, a test cannot run cargo.
#[cfg(unix)]
#[test]
fn each_feature_that_reads_json_enables_exact_floats_by_itself() {
    for feature in ["cli", "http", "web"] {
        let output = std::process::Command::new(env!("CARGO"))
            .args(["tree", "--frozen", "--package", env!("CARGO_PKG_NAME")])
            .args(["--features", feature, "--edges=normal", "--depth=1"])
            .args(["--prefix=none", "--format={p} {f}"])
            .output()
            .unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
        let tree = String::from_utf8_lossy(&output.stdout);
        let serde_json = tree.lines().find(|line| line.starts_with("serde_json "));
        let is_exact = serde_json.is_some_and(|line| line.contains("float_roundtrip"));
        assert!(is_exact, "the feature `{feature}` has {serde_json:?}");
    }
}
