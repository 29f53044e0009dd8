//! How the tool reaches a node.

use std::fs;
use std::os::unix::net::UnixListener;

use raftbare_kit::Cluster;
use raftbare_server::remedy::Action;
use raftbare_server::{Service, StopKind, Tls, Witness};

use crate::{Sum, eventually, expect, has_passed_in_own_process, paste};

#[tokio::test(flavor = "multi_thread")]
async fn a_witness_relays_commands_to_a_server() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::new(2);
    let (address, dir) = (cluster.address(3).to_owned(), cluster.path("witness"));
    let _witness = Witness::builder(&address, &dir).start().await.unwrap();
    expect(&dir, "status", 1, "not a member");
    for id in [1, 2] {
        let builder = cluster.builder(id).witness(3, &address);
        cluster.start_with(id, builder).await;
    }
    eventually(&dir, "status --json", 0, "\"is_witness\": true");
    eventually(&dir, "transfer 3", 1, "is a witness");
    eventually(&dir, "doctor", 0, "healthy");
    let twin =
        Witness::builder(cluster.address(4), cluster.path("twin")).join(2, cluster.address(1));
    let stop = twin.start().await.unwrap_err();
    assert_eq!(
        stop.remedy(),
        Some(Action::CorrectSettings.here()),
        "{stop}"
    );
    eventually(&dir, "transfer 2", 0, "leads");
    eventually(&dir, "backup b", 0, "Wrote");
    eventually(&cluster.path(1), "remove 3", 0, "removed");
    eventually(&cluster.path(1), "status", 4, "tolerate no failure");
}

/// Writes the certificate `c`, which is its own authority, and its key `k`.
fn self_signed(cluster: &Cluster<Sum>) -> Tls {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (cluster.path("c"), cluster.path("k"));
    fs::write(&certificate, made.cert.pem()).unwrap();
    fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let ca = certificate.clone();
    Tls {
        ca,
        certificate,
        key,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_port_admits_the_tool_only_if_the_builder_allows_it() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::new(1);
    let dir = cluster.path(1);
    let tls = self_signed(&cluster);
    let plain = format!("status --node {}", cluster.address(1));
    let remote = format!("{plain} --tls-ca c --tls-certificate c --tls-key k");

    let refused = cluster.builder(1).remote_admin(true).start().await;
    assert_eq!(refused.unwrap_err().kind(), StopKind::InvalidSettings);
    let builder = cluster.builder(1).tls(tls.clone());
    cluster.start_with(1, builder).await;
    eventually(&dir, &remote, 1, "allows no administration");
    cluster.stop(1).await;
    let builder = cluster.builder(1).tls(tls).remote_admin(true);
    cluster.start_with(1, builder).await;
    eventually(&dir, &remote, 0, "healthy");
    expect(&dir, &plain, 2, "needs TLS");
    fs::remove_dir_all(dir.join("store")).unwrap();
    let output = eventually(
        &dir,
        &remote.replace("status", "doctor"),
        4,
        "take a backup",
    );
    assert!(paste(&dir, &output, " backup BACKUP_FILE --node").contains("Wrote"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_of_a_client_changes_nothing() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::new(1);
    let (dir, tls) = (cluster.path(1), self_signed(&cluster));
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::default();
    params
        .distinguished_name
        .push(rcgen::DnType::CommonName, "shop");
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = params.self_signed(&key).unwrap().pem();
    let both = fs::read_to_string(&tls.ca).unwrap() + &certificate;
    for (name, pem) in [
        ("shop.key", key.serialize_pem()),
        ("shop.pem", certificate),
        ("ca", both),
    ] {
        fs::write(cluster.path(name), pem).unwrap();
    }
    let ca = cluster.path("ca");
    let builder = cluster.builder(1).tls(Tls { ca, ..tls }).remote_admin(true);
    cluster.start_with(1, builder).await;

    let node = format!("--node {} --tls-ca ca", cluster.address(1));
    let client = format!("{node} --tls-certificate shop.pem --tls-key shop.key");
    for (command, text) in [
        ("status", "healthy"),
        ("doctor", "healthy"),
        ("backup b", "Wrote"),
    ] {
        eventually(&dir, &format!("{command} {client}"), 0, text);
    }
    for command in [
        "remove 1",
        "transfer 1",
        "take-snapshot",
        "finalize-upgrade",
        "resync 1",
        "skip 1",
    ] {
        expect(
            &dir,
            &format!("{command} {client}"),
            1,
            "limited to clientAuth",
        );
    }
    let admin = format!("take-snapshot {node} --tls-certificate c --tls-key k");
    expect(&dir, &admin, 0, "has a snapshot");
}

#[tokio::test(flavor = "multi_thread")]
async fn init_at_the_port_of_a_waiting_node_names_the_data_directory() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sum>::new(1);
    let (dir, address) = (cluster.path(1), cluster.address(1));
    let builder = Service::<Sum>::with_peers(&dir, [address]).allow_bootstrap(false);
    let builder = builder.tls(self_signed(&cluster)).remote_admin(true);
    let _waiting = tokio::spawn(builder.start());
    let init = format!("init --node {address} --tls-ca c --tls-certificate c --tls-key k");
    eventually(&dir, &init, 1, "use --data-dir");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_socket_is_reported_and_replaced() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sum>::new(1);
    let dir = cluster.path("d");
    expect(&dir, "status", 1, "does not exist");
    fs::create_dir(&dir).unwrap();
    drop(UnixListener::bind(dir.join("admin.sock")).unwrap());
    eventually(&dir, "status", 1, "its process has ended");
    // On Linux, the path can be longer than a socket address.
    let len = if cfg!(target_os = "linux") { 200 } else { 1 };
    let moved = cluster.path("x".repeat(len));
    fs::rename(dir, &moved).unwrap();
    let _node = Service::<Sum>::builder(1, &moved).start().await.unwrap();
    eventually(&moved, "status", 0, "healthy");
}
