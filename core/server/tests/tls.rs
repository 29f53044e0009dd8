//! Nodes and clients with TLS, and those that they must refuse.

#[path = "common/authority.rs"]
mod authority;
mod common;
#[path = "common/log.rs"]
mod log;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbare_server::{Builder, Client, Context, Error, Service, StateMachine, Tls, Witness};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};

use crate::authority::Authority;
use crate::log::logged;

/// All bytes that were written. The answer is their number.
#[derive(Default, Serialize, Deserialize)]
struct Bytes(Vec<u8>);

impl StateMachine for Bytes {
    type Command = Vec<u8>;
    type Answer = usize;

    fn apply(&mut self, bytes: Vec<u8>, _context: &Context) -> usize {
        self.0.extend(bytes);
        self.0.len()
    }
}

struct Cluster {
    folder: TempDir,
    authority: Authority,
    nodes: BTreeMap<u64, String>,
}

impl Cluster {
    fn new(count: u64) -> Self {
        log::start();
        let folder = tempfile::tempdir().unwrap();
        Self {
            authority: Authority::new(folder.path(), "our authority"),
            folder,
            nodes: common::nodes(count),
        }
    }

    /// Makes a certificate for the host in the address of this node.
    fn certify(&self, id: u64) -> Tls {
        let (host, _) = self.nodes[&id].rsplit_once(':').unwrap();
        self.authority.certify(&format!("node-{id}"), host, 2999)
    }

    fn builder(&self, id: u64) -> Builder<Bytes> {
        Service::builder(id, self.folder.path().join(id.to_string()))
    }

    /// Starts one of the first nodes.
    async fn start(&self, id: u64, tls: Tls) -> Service<Bytes> {
        let builder = self.builder(id).first_nodes(self.nodes.clone());
        builder.tls(tls).start().await.unwrap()
    }

    async fn client(&self, tls: Tls) -> Result<Client<Bytes>, Error> {
        Client::connect_tls(self.nodes.values(), tls).await
    }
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
    let mut cluster = Cluster::new(4);
    let fourth = cluster.nodes.remove(&4).unwrap();
    // A name in place of an IP address.
    let third = cluster.nodes[&3].replace("127.0.0.1", "localhost");
    cluster.nodes.insert(3, third);
    let mut services = Vec::new();
    for id in 1..=3 {
        services.push(cluster.start(id, cluster.certify(id)).await);
    }
    assert_eq!(services[2].write(vec![0]).await, Ok(1));
    cluster.nodes.insert(4, fourth);
    let joining = cluster.builder(4).address(&cluster.nodes[&4]);
    let joining = joining.join(&cluster.nodes[&3]).tls(cluster.certify(4));
    services.push(joining.start().await.unwrap());
    assert_eq!(services[3].write(vec![0]).await, Ok(2));

    let tls = cluster.authority.certify("client", "client.test", 2999);
    let client = cluster.client(tls).await.unwrap();
    assert_eq!(client.write(vec![0; 1_000_000]).await, Ok(1_000_002));
    assert_eq!(client.read(|it| it.0.len()).await, Ok(1_000_002));
    assert_eq!(client.watch().next().await.unwrap().0.len(), 1_000_002);
}

#[tokio::test]
async fn a_witness_needs_a_certificate_too() {
    let cluster = Cluster::new(2);
    let first = cluster.builder(1).address(&cluster.nodes[&1]);
    let service = first.tls(cluster.certify(1)).start().await.unwrap();
    let witness = || {
        Witness::builder(&cluster.nodes[&2], cluster.folder.path().join("witness"))
            .join(2, &cluster.nodes[&1])
    };
    let refused = witness().timeout(Duration::ZERO).start().await.unwrap_err();
    assert!(
        refused.to_string().contains("the other end uses TLS"),
        "{refused}"
    );
    let _witness = witness().tls(cluster.certify(2)).start().await.unwrap();
    assert_eq!(service.write(vec![0]).await, Ok(1));
    assert!(service.status().members[1].is_voter);
}

#[tokio::test]
async fn clients_without_a_good_certificate_are_refused() {
    let cluster = Cluster::new(1);
    let _service = cluster.start(1, cluster.certify(1)).await;
    let ca = cluster.authority.folder.join("ca.pem");

    let text = reason(Client::connect(cluster.nodes.values()).await);
    assert!(text.contains("the other end uses TLS"), "{text}");
    logged("the other end does not use TLS").await;

    let error = connect_without_certificate(&ca, &cluster.nodes[&1]).await;
    assert!(error.to_string().contains("CertificateRequired"), "{error}");
    logged("the other end has no certificate").await;

    let expired = cluster.authority.certify("expired", "client.test", 2020);
    let text = reason(cluster.client(expired).await);
    assert!(text.contains("expired.pem, which has expired"), "{text}");
    logged("the certificate of the other end has expired").await;

    for (number, name) in ["our authority", "another authority"].iter().enumerate() {
        let folder = cluster.folder.path().join(format!("foreign-{number}"));
        let mut foreign = Authority::new(&folder, name).certify("foreign", "client.test", 2999);
        let text = reason(cluster.client(foreign.clone()).await);
        assert!(text.contains("is not from the authority in"), "{text}");
        foreign.ca.clone_from(&ca);
        let text = reason(cluster.client(foreign).await);
        assert!(text.contains("trusts another authority"), "{text}");
    }
    let text = format!("is not from the authority in {}", ca.display());
    logged(&text).await;
}

/// Returns the error that a client gets which checks the node, and does not say who it is.
#[allow(
    deprecated,
    reason = "the provider with post-quantum algorithms needs more tools to build"
)]
async fn connect_without_certificate(ca: &Path, address: &str) -> io::Error {
    let mut authorities = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(ca).unwrap();
    authorities.add(ca).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(authorities)
        .with_no_client_auth();
    let connector = TlsConnector::from(Arc::new(config));
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let mut stream = connector.connect(name, stream).await.unwrap();
    stream.read_u8().await.unwrap_err()
}

#[tokio::test]
async fn a_node_without_tls_refuses_it() {
    let cluster = Cluster::new(1);
    let plain = cluster.builder(1).first_nodes(cluster.nodes.clone());
    let _service = plain.start().await.unwrap();
    let tls = cluster.authority.certify("client", "client.test", 2999);
    tokio::select! {
        () = logged("the other end uses TLS: switch it on here") => {}
        Ok(_) = cluster.client(tls) => panic!("the client has connected"),
    }
}

#[tokio::test]
async fn a_node_with_the_name_of_another_host_is_refused() {
    let cluster = Cluster::new(3);
    let wrong = cluster.authority.certify("node-3", "other.test", 2999);
    let first = cluster.start(1, cluster.certify(1)).await;
    let _second = cluster.start(2, cluster.certify(2)).await;
    let _third = cluster.start(3, wrong.clone()).await;
    logged("the certificate of the other end does not contain 127.0.0.1").await;
    assert!(first.status().members.is_empty());
    let only_third = [&cluster.nodes[&3]].map(String::as_str);
    let text = reason(Client::connect_tls(only_third, wrong).await);
    assert!(text.contains("does not contain 127.0.0.1"), "{text}");

    // It need not start again to get a better one.
    cluster.certify(3);
    assert_eq!(first.write(vec![0]).await, Ok(1));
}

/// With the steps that the README names.
#[tokio::test]
async fn even_the_authority_is_renewed_while_the_nodes_run() {
    let mut cluster = Cluster::new(3);
    let first = cluster.start(1, cluster.certify(1)).await;
    let _second = cluster.start(2, cluster.certify(2)).await;
    let third = cluster.start(3, cluster.certify(3)).await;
    assert_eq!(third.write(vec![0]).await, Ok(1));
    let client = cluster.authority.certify("client", "client.test", 2999);
    let old = fs::read_to_string(&client.ca).unwrap();

    cluster.authority = Authority::new(cluster.folder.path(), "our authority");
    let new = fs::read_to_string(&client.ca).unwrap();
    fs::write(&client.ca, old + &new).unwrap();
    let [files, ..] = [1, 2, 3].map(|id| cluster.certify(id));
    // Its new connections need the new certificates.
    third.shutdown().await.unwrap();
    let third = cluster.start(3, cluster.certify(3)).await;
    assert_eq!(third.write(vec![0]).await, Ok(2));
    let connected = cluster.client(client.clone()).await.unwrap();
    assert_eq!(connected.write(vec![0]).await, Ok(3));

    fs::write(&client.ca, new).unwrap();
    let text = reason(cluster.client(client).await);
    assert!(text.contains("trusts another authority"), "{text}");
    let connected = cluster.client(files.clone()).await.unwrap();
    assert_eq!(connected.write(vec![0]).await, Ok(4));

    // While a file is missing, the node goes on and says so.
    fs::remove_file(&files.certificate).unwrap();
    let tls = cluster.authority.certify("client", "client.test", 2999);
    reason(Client::connect_tls([cluster.nodes[&1].as_str()], tls).await);
    let text = format!(
        "cannot read the certificate {}:",
        files.certificate.display()
    );
    logged(&text).await;
    assert_eq!(first.write(vec![0]).await, Ok(5));
}

#[tokio::test]
async fn wrong_files_are_named_at_the_start() {
    let cluster = Cluster::new(1);
    let good = cluster.certify(1);
    let other = cluster.authority.certify("other", "127.0.0.1", 2999);
    let missing = cluster.folder.path().join("missing.pem");
    let damaged = cluster.folder.path().join("damaged.pem");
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
        for text in [stop.to_string(), reason(cluster.client(tls).await)] {
            assert!(text.contains(problem), "{text}");
            assert!(text.contains(&path.display().to_string()), "{text}");
        }
    }
}

#[tokio::test]
async fn clients_learn_that_a_running_node_has_a_new_key_and_its_old_certificate() {
    let cluster = Cluster::new(1);
    let files = cluster.certify(1);
    let _service = cluster.start(1, files.clone()).await;
    let client = cluster.authority.certify("client", "127.0.0.1", 2999);
    fs::copy(&client.key, files.key).unwrap();
    let text = reason(cluster.client(client).await);
    assert!(text.contains("cannot use its own TLS files"), "{text}");
    logged("does not belong to the certificate").await;
}
