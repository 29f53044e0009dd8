//! curl at the JSON API of a node with TLS.

use std::process::Command;

use raftbare_kit::ports;
use raftbare_server::Tls;

use super::authority::Authority;
use super::roles::client_files;
use super::{certify, prepared};

#[tokio::test]
#[ignore = "needs curl: run `cargo xtask json-api`"]
async fn curl_needs_a_certificate_of_the_authority() {
    let (mut cluster, authority) = prepared(1);
    let api = ports::address();
    let own = certify(&cluster, &authority, 1);
    let builder = cluster.builder(1).tls(own.clone()).json_api(&api);
    cluster.start_with(1, builder).await;
    let write = |scheme: &str, files: Option<Tls>| {
        let mut curl = Command::new("curl");
        curl.args([
            &format!("{scheme}://{api}/write"),
            "-d",
            "[7]",
            "--noproxy",
            "*",
        ]);
        curl.arg("--cacert").arg(&own.ca);
        if let Some(files) = files {
            curl.arg("--cert").arg(files.certificate);
            curl.arg("--key").arg(files.key);
        }
        String::from_utf8(curl.output().unwrap().stdout).unwrap()
    };
    let client_of = |it: &Authority| Some(client_files(it));
    let other = Authority::new(&cluster.path("other"), "another authority");
    assert_eq!(write("http", None), "");
    assert_eq!(write("https", None), "");
    assert_eq!(write("https", client_of(&other)), "");
    assert_eq!(write("https", client_of(&authority)), "1\n");
}
