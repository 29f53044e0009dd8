//! The console commands of an application.

use embassy_futures::join::join;
use raftbare_embedded::service::Config;

use super::{Bare, Cluster};

#[test]
fn an_application_adds_commands_with_responses_of_any_length() {
    let mut cluster: Cluster = Cluster::new(1, 1);
    let service = cluster.services[0];
    let [input, output] = cluster.terminals[0].clone();
    let execute = async move |line: &str| match line {
        "put 7" => Some(Ok(format!("{:?}", service.write(7).await))),
        "dump" => Some(Ok("0123456789\n".repeat(1_000) + "end")),
        "wide" => Some(Ok("x".repeat(301))),
        "long" => Some(Err("é".repeat(150) + "end")),
        "fail" | "status" => Some(Err("as asked".into())),
        _ => None,
    };
    cluster.boards.power_on(1, |parts| {
        let config = Config::new(1, parts.seed).first_nodes(&[1]);
        let node = service.run(config, parts.ports, parts.store, Bare);
        let console = service.console_with(input, output, "put 7 | dump", execute);
        Box::pin(async { join(node, console).await.0 })
    });
    for (line, response) in [
        (" put 7 ", "\nok Ok(1)"),
        ("fail", "\nerror as asked"),
        ("wide", "\nerror a line of the response exceeds 300 bytes"),
        ("long", "é\r\nerror end"),
        ("status", "\nok leader"),
        ("help", "\nok put 7 | dump | status | add NODE"),
        ("jump", "\nerror unknown command: try put 7 | dump | status"),
    ] {
        cluster.assert_says(1, line, response);
    }
    let dump = cluster.ask(1, "dump");
    assert!(dump.ends_with(&("* 0123456789\r\n".repeat(1_000) + "ok end\r\n")));
}
