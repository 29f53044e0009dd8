//! The metrics of a node, read as Prometheus does, and its recording.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use raftbare_kit::Cluster;
use raftbare_kit::wait::until_some;
use raftbare_server::{Context, StateMachine};
use raftbare_sim::notation::{parse_message, parse_node};
use serde_json::Value;

/// The number of writes.
#[derive(Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Count(pub(crate) u64);

#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) enum Apply {
    Quickly,
    /// Takes half a second while [`IS_SLOW`] is set.
    Slowly,
    /// Blocks a node while it is the [`HANGING_NODE`].
    Hanging,
}

pub(crate) static IS_SLOW: AtomicBool = AtomicBool::new(false);
pub(crate) static HANGING_NODE: AtomicU64 = AtomicU64::new(0);

impl StateMachine for Count {
    type Command = Apply;
    type Answer = u64;

    fn apply(&mut self, how: Apply, _context: &Context) -> u64 {
        let hangs =
            || thread::current().name() == Some(&format!("raft-{}", HANGING_NODE.load(SeqCst)));
        while matches!(how, Apply::Hanging) && hangs() {
            thread::sleep(Duration::from_millis(10));
        }
        if matches!(how, Apply::Slowly) && IS_SLOW.load(SeqCst) {
            thread::sleep(Duration::from_millis(500));
        }
        self.0 += 1;
        self.0
    }
}

/// Checks each line, and returns the values by names with labels.
pub(crate) fn parse(text: &str) -> BTreeMap<String, f64> {
    let is_name = |name: &str| name.bytes().all(|it| it.is_ascii_lowercase() || it == b'_');
    let (mut values, mut family) = (BTreeMap::new(), ("", ""));
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, help) = help.split_once(' ').unwrap();
            assert!(name.starts_with("raftbare_") && is_name(name), "{line}");
            assert!(help.len() > 10 && help.ends_with('.'), "{line}");
            let (again, kind) = lines.next().unwrap()[7..].split_once(' ').unwrap();
            assert_eq!(again, name);
            assert!(["gauge", "counter", "histogram"].contains(&kind), "{kind}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{name}");
            family = (name, kind);
            continue;
        }
        let (sample, value) = line.rsplit_once(' ').unwrap();
        let (name, labels) = sample.split_once('{').unwrap_or((sample, "}"));
        let suffix = name.strip_prefix(family.0).unwrap();
        let suffixes = match family.1 {
            "histogram" => &["_bucket", "_sum", "_count"][..],
            _ => &[""],
        };
        assert!(suffixes.contains(&suffix), "{line}");
        let labels = labels.strip_suffix('}').unwrap();
        for label in labels.split(',').filter(|it| !it.is_empty()) {
            let (key, value) = label.split_once("=\"").unwrap();
            assert!(is_name(key) && value.find('"') == Some(value.len() - 1));
        }
        let old = values.insert(sample.to_owned(), value.parse().unwrap());
        assert_eq!(old, None, "{line}");
    }
    values
}

#[tokio::test]
async fn every_line_is_in_the_prometheus_text_format() {
    let cluster = Cluster::<Count>::running(3).await;
    for count in 1..=20 {
        assert_eq!(cluster[1].write(Apply::Quickly).await, Ok(count));
    }
    for _ in 0..7 {
        assert_eq!(cluster[1].read(|it| it.0).await, Ok(20));
    }
    let of_leader = async || {
        let values = parse(&cluster[cluster.leader().await].metrics().await);
        (values["raftbare_role{role=\"leader\"}"] == 1.0).then_some(values)
    };
    let values = until_some("a node is the leader in its metrics", of_leader).await;
    assert_eq!(values["raftbare_running"], 1.0);
    assert_eq!(values["raftbare_role{role=\"follower\"}"], 0.0);
    assert!(values["raftbare_term"] >= 1.0);
    assert!(values["raftbare_commit_index"] > 20.0);
    assert!(values["raftbare_log_entries"] > 20.0);
    let lags = values.keys().filter(|it| it.contains("member_lag"));
    assert_eq!(lags.count(), 2, "{values:?}");

    let values = parse(&cluster[1].metrics().await);
    let requests = |labels| values[&format!("raftbare_requests_total{{{labels}}}")];
    assert_eq!(requests("kind=\"write\",result=\"answered\""), 20.0);
    assert_eq!(requests("kind=\"read\",result=\"answered\""), 7.0);
    assert_eq!(requests("kind=\"write\",result=\"failed\""), 0.0);
    assert!(values["raftbare_applied_index"] > 20.0);
    assert_eq!(values["raftbare_snapshot_bytes"], 0.0);
    assert_eq!(values["raftbare_sessions"], 1.0);
    let stored = values["raftbare_store_seconds_count"];
    assert!(stored > 0.0 && values["raftbare_store_seconds_sum"] > 0.0);
    assert_eq!(values["raftbare_store_seconds_bucket{le=\"+Inf\"}"], stored);
    assert_eq!(
        values["raftbare_request_seconds_bucket{kind=\"read\",le=\"+Inf\"}"],
        7.0
    );
    assert!(values["raftbare_request_seconds_sum{kind=\"write\"}"] > 0.0);
    let writes = "raftbare_request_seconds_count{kind=\"write\"}";
    assert_eq!(values[writes], 20.0);
    cluster
        .client([1])
        .await
        .write(Apply::Quickly)
        .await
        .unwrap();
    let mut total = 0.0;
    for node in cluster.nodes.values() {
        total += parse(&node.metrics().await)[writes];
    }
    assert!(total > 20.0);

    cluster[1].shutdown().await.unwrap();
    let values = parse(&cluster[1].metrics().await);
    assert_eq!(values, [("raftbare_running".to_owned(), 0.0)].into());
}

#[tokio::test]
async fn in_the_recordings_each_message_has_left_before_it_arrives() {
    let cluster = Cluster::<Count>::new(2);
    let file = |id: u64| cluster.path(format!("{id}.jsonl"));
    let stop = cluster
        .builder(1)
        .record(cluster.path(""))
        .start()
        .await
        .unwrap_err();
    assert!(
        stop.exit_code() == 2 && stop.to_string().starts_with("cannot record to"),
        "{stop}"
    );
    let first = cluster.builder(1).record(file(1)).start().await.unwrap();
    let second = cluster.builder(2).record(file(2)).start().await.unwrap();
    second.write(Apply::Quickly).await.unwrap();
    first.shutdown().await.unwrap();
    second.shutdown().await.unwrap();

    let text = [1, 2]
        .map(|id| std::fs::read_to_string(file(id)).unwrap())
        .concat();
    let events: Vec<Value> = text
        .lines()
        .map(|it| serde_json::from_str(it).unwrap())
        .collect();
    for kind in ["start", "timeout", "propose", "send", "receive"] {
        assert!(
            events.iter().any(|it| it["did"] == kind),
            "no {kind} in {text}"
        );
    }
    assert!(
        events
            .iter()
            .filter_map(|it| it["now"].as_str())
            .all(|it| parse_node(it).is_ok())
    );
    for arrived in events.iter().filter(|it| it["did"] == "receive") {
        parse_message(arrived["message"].as_str().unwrap()).unwrap();
        let left = events
            .iter()
            .find(|it| it["to"] == arrived["node"] && it["message"] == arrived["message"]);
        assert!(
            left.unwrap()["at"].as_u64() <= arrived["at"].as_u64(),
            "{arrived}"
        );
    }
}
