//! The ports that may listen beyond loopback. Each node has a network namespace, in which nobody else can reach it.

use std::process::Command;

use raftbare_kit::Processes;
use raftbare_kit::process::Process;

use super::cli::{ask, binary};

fn isolated(command: &Command) -> Command {
    let mut isolated = Command::new("unshare");
    isolated.args([
        "--map-root-user",
        "--net",
        "sh",
        "-c",
        r#"ip link set lo up && exec "$@""#,
        "sh",
    ]);
    isolated.arg(command.get_program()).args(command.get_args());
    isolated.envs(
        command
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    isolated
}

#[test]
fn a_trusted_network_opens_all_ports_and_probes_need_none() {
    if !isolated(&Command::new("true"))
        .status()
        .is_ok_and(|status| status.success())
    {
        return raftbare_kit::skip(
            "the test of open ports needs user namespaces, `unshare` and `ip`",
        );
    }
    for (arguments, is_trusted) in [
        ("serve --http 0.0.0.0:7180", "false"),
        (
            "serve --listen 0.0.0.0:7100 --json-api 0.0.0.0:7110",
            "true",
        ),
    ] {
        let hosts = Processes::new(1);
        let mut command = isolated(&binary(&hosts, 1, arguments));
        let mut node = Process::start(command.env("RAFTBARE_TRUSTED_NETWORK", is_trusted));
        assert_eq!(ask(&mut node, "write"), "Ok(0)");
        node.wait_for_log("address=0.0.0.0:71");
    }
}
