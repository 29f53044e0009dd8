//! Nodes and clients with TLS, and those that they must refuse.

mod authority;
mod causes;
#[cfg(unix)]
mod doctor;
mod own_files;
mod regions;
mod roles;
mod scripts;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Client, Context, Error, StateMachine, Tls, Witness};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, NamedGroup, RootCertStore};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use self::authority::Authority;

/// All bytes that were written. The answer is their number.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Bytes(Vec<u8>);

impl StateMachine for Bytes {
    type Command = Vec<u8>;
    type Answer = usize;

    fn apply(&mut self, bytes: Vec<u8>, _context: &Context) -> usize {
        self.0.extend(bytes);
        self.0.len()
    }
}

type Cluster = raftbare_kit::Cluster<Bytes>;

/// Prepares a cluster of this size, and its certificate authority.
pub(crate) fn prepared(size: u64) -> (Cluster, Authority) {
    let cluster = Cluster::new(size);
    let authority = Authority::new(&cluster.path(""), "our authority");
    (cluster, authority)
}

/// Makes a certificate for the host in the address of this node.
pub(crate) fn certify(cluster: &Cluster, authority: &Authority, id: u64) -> Tls {
    let (host, _) = cluster.address(id).rsplit_once(':').unwrap();
    authority.certify(&format!("node-{id}"), host, 2999)
}

/// Starts a node with a new certificate, and returns its files.
async fn start(cluster: &mut Cluster, authority: &Authority, id: u64) -> Tls {
    let tls = certify(cluster, authority, id);
    cluster
        .start_with(id, cluster.builder(id).tls(tls.clone()))
        .await;
    tls
}

async fn connect(cluster: &Cluster, tls: Tls) -> Result<Client<Bytes>, Error> {
    let addresses = cluster.initial.iter().map(|&id| cluster.address(id));
    Ok(Client::open_tls(addresses, tls)
        .await?
        .with_timeout(TIMEOUT))
}

/// Returns why a client cannot connect.
fn reason(connected: Result<Client<Bytes>, Error>) -> String {
    match connected {
        Err(Error::Invalid(reason)) => reason,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn nodes_and_clients_work_together() {
    let (mut cluster, authority) = prepared(3);
    // A name in place of an IP address.
    let third = cluster.address(3).replace("127.0.0.1", "localhost");
    cluster
        .hosts
        .get_mut(&3)
        .unwrap()
        .address
        .clone_from(&third);
    for id in 1..=3 {
        start(&mut cluster, &authority, id).await;
    }
    assert_eq!(cluster[3].write(vec![0]).await, Ok(1));
    let joining = cluster
        .builder(4)
        .join(third)
        .tls(certify(&cluster, &authority, 4));
    cluster.start_with(4, joining).await;
    assert_eq!(cluster[4].write(vec![0]).await, Ok(2));

    let tls = authority.certify("client", "client.test", 2999);
    let client = connect(&cluster, tls).await.unwrap();
    assert_eq!(client.write(vec![0; 1_000_000]).await, Ok(1_000_002));
    assert_eq!(client.read(|it| it.0.len()).await, Ok(1_000_002));
    assert_eq!(client.watch().next().await.unwrap().0.len(), 1_000_002);
}

#[tokio::test]
async fn a_witness_needs_a_certificate_too() {
    let (cluster, authority) = prepared(1);
    let first = cluster.standalone(1).tls(certify(&cluster, &authority, 1));
    let service = first.start().await.unwrap();
    let witness = || {
        Witness::builder(cluster.address(2), cluster.path("witness")).join(2, cluster.address(1))
    };
    let refused = witness().timeout(Duration::ZERO).start().await.unwrap_err();
    assert!(
        refused.to_string().contains("the other end uses TLS"),
        "{refused}"
    );
    let _witness = witness()
        .timeout(TIMEOUT)
        .tls(certify(&cluster, &authority, 2))
        .start()
        .await
        .unwrap();
    assert_eq!(service.write(vec![0]).await, Ok(1));
    until("the witness votes", || service.status().members[1].is_voter).await;
}

#[tokio::test]
async fn clients_without_a_good_certificate_are_refused() {
    let (mut cluster, authority) = prepared(1);
    start(&mut cluster, &authority, 1).await;
    let ca = cluster.path("ca.pem");

    let text = reason(Client::open([cluster.address(1)]).await);
    assert!(text.contains("the other end uses TLS"), "{text}");
    logged("the other end does not use TLS").await;

    let mut stream = connect_without_certificate(&ca, cluster.address(1)).await;
    let error = stream.read_u8().await.unwrap_err();
    assert!(error.to_string().contains("CertificateRequired"), "{error}");
    logged("the other end has no certificate").await;

    let expired = authority.certify("expired", "client.test", 2020);
    let text = reason(connect(&cluster, expired).await);
    assert!(text.contains("expired.pem, which has expired"), "{text}");
    logged("the certificate of the other end has expired").await;

    for (number, name) in ["our authority", "another authority"].iter().enumerate() {
        let directory = cluster.path(format!("foreign-{number}"));
        let mut foreign = Authority::new(&directory, name).certify("foreign", "client.test", 2999);
        let text = reason(connect(&cluster, foreign.clone()).await);
        assert!(text.contains("is not from the authority in"), "{text}");
        foreign.ca.clone_from(&ca);
        let text = reason(connect(&cluster, foreign).await);
        assert!(text.contains("trusts another authority"), "{text}");
    }
    let text = format!("is not from the authority in {}", ca.display());
    logged(&text).await;
}

/// Connects as an application with rustls's defaults does. It checks the node, and does not say who it is.
#[expect(
    deprecated,
    reason = "applications call this builder, which panics if two providers are enabled"
)]
async fn connect_without_certificate(ca: &Path, address: &str) -> TlsStream<TcpStream> {
    let mut authorities = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(ca).unwrap();
    authorities.add(ca).unwrap();
    let config = ClientConfig::builder()
        .with_root_certificates(authorities)
        .with_no_client_auth();
    let connector = TlsConnector::from(Arc::new(config));
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    connector.connect(name, stream).await.unwrap()
}

#[tokio::test]
async fn the_key_exchange_is_post_quantum() {
    let (mut cluster, authority) = prepared(1);
    let tls = start(&mut cluster, &authority, 1).await;
    let stream = connect_without_certificate(&tls.ca, cluster.address(1)).await;
    let (_, connection) = stream.get_ref();
    let group = connection.negotiated_key_exchange_group().unwrap();
    assert_eq!(group.name(), NamedGroup::X25519MLKEM768);
}

#[tokio::test]
async fn a_node_without_tls_refuses_tls_connections() {
    let (mut cluster, authority) = prepared(1);
    cluster.start(1).await;
    let tls = authority.certify("client", "client.test", 2999);
    tokio::select! {
        () = logged("the other end uses TLS: switch it on here") => {}
        Ok(_) = connect(&cluster, tls) => panic!("the client has connected"),
    }
}

#[tokio::test]
async fn a_node_with_the_name_of_another_host_is_refused() {
    let (mut cluster, authority) = prepared(3);
    let wrong = authority.certify("node-3", "other.test", 2999);
    start(&mut cluster, &authority, 1).await;
    start(&mut cluster, &authority, 2).await;
    cluster
        .start_with(3, cluster.builder(3).tls(wrong.clone()))
        .await;
    logged("the certificate of the other end does not contain 127.0.0.1").await;
    assert!(cluster[1].status().members.is_empty());
    let text = reason(Client::open_tls([cluster.address(3)], wrong).await);
    assert!(text.contains("does not contain 127.0.0.1"), "{text}");

    // It need not start again to get a better one.
    certify(&cluster, &authority, 3);
    assert_eq!(cluster[1].write(vec![0]).await, Ok(1));
}

/// With the steps in `docs/guides/operations.md`.
#[tokio::test]
async fn even_the_authority_is_renewed_while_the_nodes_run() {
    let (mut cluster, mut authority) = prepared(3);
    start(&mut cluster, &authority, 1).await;
    start(&mut cluster, &authority, 2).await;
    start(&mut cluster, &authority, 3).await;
    assert_eq!(cluster[3].write(vec![0]).await, Ok(1));
    let client = authority.certify("client", "client.test", 2999);
    let old = fs::read_to_string(&client.ca).unwrap();

    authority = Authority::new(&cluster.path(""), "our authority");
    let new = fs::read_to_string(&client.ca).unwrap();
    fs::write(&client.ca, old + &new).unwrap();
    let [files, ..] = [1, 2, 3].map(|id| certify(&cluster, &authority, id));
    // Its new connections need the new certificates.
    cluster.stop(3).await;
    start(&mut cluster, &authority, 3).await;
    assert_eq!(cluster[3].write(vec![0]).await, Ok(2));
    let connected = connect(&cluster, client.clone()).await.unwrap();
    assert_eq!(connected.write(vec![0]).await, Ok(3));

    fs::write(&client.ca, new).unwrap();
    let text = reason(connect(&cluster, client).await);
    assert!(text.contains("trusts another authority"), "{text}");
    let connected = connect(&cluster, files.clone()).await.unwrap();
    assert_eq!(connected.write(vec![0]).await, Ok(4));

    // While a file is missing, the node goes on and says so.
    fs::remove_file(&files.certificate).unwrap();
    let tls = authority.certify("client", "client.test", 2999);
    reason(Client::open_tls([cluster.address(1)], tls).await);
    let text = format!(
        "cannot read the certificate {}:",
        files.certificate.display()
    );
    logged(&text).await;
    assert_eq!(cluster[1].write(vec![0]).await, Ok(5));
}

#[tokio::test]
async fn wrong_files_are_named_at_the_start() {
    let (cluster, authority) = prepared(1);
    let good = certify(&cluster, &authority, 1);
    let other = authority.certify("other", "127.0.0.1", 2999);
    let missing = cluster.path("missing.pem");
    let damaged = cluster.path("damaged.pem");
    let text = fs::read_to_string(&good.certificate).unwrap();
    fs::write(&damaged, text.replace("MII", "???")).unwrap();
    let with = |change: fn(&mut Tls, PathBuf), path: &PathBuf| {
        let mut tls = good.clone();
        change(&mut tls, path.clone());
        tls
    };
    for (tls, path, problem) in [
        (
            with(|tls, it| tls.ca = it, &missing),
            &missing,
            "cannot read",
        ),
        (
            with(|tls, it| tls.key = it, &missing),
            &missing,
            "cannot read",
        ),
        (
            with(|tls, it| tls.ca = it, &damaged),
            &damaged,
            "is damaged",
        ),
        (
            with(|tls, it| tls.certificate = it, &damaged),
            &damaged,
            "is damaged",
        ),
        (
            with(|tls, it| tls.key = it, &good.ca),
            &good.ca,
            "no private key",
        ),
        (
            with(|tls, it| tls.key = it, &other.key),
            &other.key,
            "does not belong to",
        ),
    ] {
        let stop = cluster.builder(1).tls(tls.clone()).start().await;
        let stop = stop.expect_err("the files are wrong");
        assert_eq!(stop.exit_code(), 2);
        for text in [stop.to_string(), reason(connect(&cluster, tls).await)] {
            assert!(text.contains(problem), "{text}");
            assert!(text.contains(&path.display().to_string()), "{text}");
        }
    }
}

#[tokio::test]
async fn clients_learn_that_a_running_node_has_a_new_key_and_its_old_certificate() {
    let (mut cluster, authority) = prepared(1);
    let files = start(&mut cluster, &authority, 1).await;
    let client = authority.certify("client", "127.0.0.1", 2999);
    fs::copy(&client.key, files.key).unwrap();
    let text = reason(connect(&cluster, client).await);
    assert!(text.contains("cannot use its own TLS files"), "{text}");
    logged("does not belong to the certificate").await;
}
