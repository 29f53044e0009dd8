//! What a node says about its own TLS files, and about the certificate of its witness.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use raftbare_kit::log::logged;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{Finding, Service, Tls, Witness};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType, date_time_ymd,
};

use super::authority::Authority;
use super::{Bytes, certify, connect, prepared, start};

const HOST: &str = "127.0.0.1";
const INVALID: &str = "certificate_invalid";
const EXPIRING: &str = "certificate_expiring";
const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn finding(node: &Service<Bytes>, kind: &str) -> Option<Finding> {
    let mut findings = node.status().findings().into_iter();
    findings.find(|it| it.kind == kind)
}

pub(crate) async fn reported(node: &Service<Bytes>, kind: &str) -> Finding {
    until_some(kind, async || finding(node, kind)).await
}

/// Sets the validity, in seconds since 1970.
fn set_validity(params: &mut CertificateParams, end: u64, lifetime: u64) {
    params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(end);
    params.not_before = params.not_after - Duration::from_secs(lifetime);
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

async fn until_expiry_is(node: &Service<Bytes>, file: &str, end: u64) {
    let sample = format!("raftbare_tls_expiry_timestamp_seconds{{file=\"{file}\"}} {end}\n");
    let monitor = node.monitor();
    let has_sample = async || monitor.metrics().await.contains(&sample).then_some(());
    until_some(&sample, has_sample).await;
}

#[tokio::test]
async fn a_node_starts_with_a_defective_certificate_and_names_the_defect() {
    type Change = fn(&mut CertificateParams);
    let defects: [(Change, &str); 7] = [
        (
            |it| it.not_after = date_time_ymd(2020, 2, 3),
            "has expired (2020-02-03T00:00:00Z)",
        ),
        (
            |it| it.not_before = date_time_ymd(2999, 2, 3),
            "is not valid yet (2999-02-03T00:00:00Z): the clock at this end shows 2",
        ),
        (
            |it| it.subject_alt_names.clear(),
            "does not contain 127.0.0.1",
        ),
        (
            |it| it.subject_alt_names = vec![SanType::DnsName("*.jobs".try_into().unwrap())],
            "wildcard",
        ),
        (|it| it.extended_key_usages = vec![ServerAuth], "clientAuth"),
        (|it| it.extended_key_usages = vec![ClientAuth], "serverAuth"),
        (
            |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained),
            "CaUsedAsEndEntity",
        ),
    ];
    let (mut cluster, authority) = prepared(1);
    for (change, text) in defects {
        let tls = authority.certify_with("node", HOST, change);
        cluster.start_with(1, cluster.builder(1).tls(tls)).await;
        let fact = reported(&cluster[1], INVALID).await.fact;
        assert!(fact.contains("node.pem") && fact.contains(text), "{fact}");
        cluster[1].write(vec![0]).await.unwrap();
        cluster.stop(1).await;
    }
}

#[tokio::test]
async fn a_node_notices_that_its_files_change() {
    let (mut cluster, authority) = prepared(1);
    let files = start(&mut cluster, &authority, 1).await;
    let other = Authority::new(&cluster.path("other"), "another authority");
    let foreign = other.certify("foreign", HOST, 2999);
    for (from, to, text) in [
        (foreign.key, files.key, "does not belong to"),
        (foreign.certificate, files.certificate, "is not from the"),
    ] {
        fs::copy(from, to).unwrap();
        let is_named = || finding(&cluster[1], INVALID).is_some_and(|it| it.fact.contains(text));
        until(text, is_named).await;
    }
    certify(&cluster, &authority, 1);
    until("the problem ends", || {
        finding(&cluster[1], INVALID).is_none()
    })
    .await;
}

#[tokio::test]
async fn the_warning_comes_late_in_the_life_of_a_certificate() {
    let (mut cluster, authority) = prepared(1);
    start(&mut cluster, &authority, 1).await;
    for (lifetime, left, warns) in [
        (365 * DAY, 29 * DAY, true),
        (365 * DAY, 31 * DAY, false),
        (DAY, 2 * HOUR, true),
        (DAY, 3 * HOUR, false),
    ] {
        let end = now() + left;
        authority.certify_with("node-1", HOST, |it| set_validity(it, end, lifetime));
        until_expiry_is(&cluster[1], "certificate", end).await;
        let names_file = |it: Finding| it.fact.contains("node-1.pem");
        let has_warning = || finding(&cluster[1], EXPIRING).is_some_and(names_file);
        until("the warning follows", || has_warning() == warns).await;
    }
}

#[tokio::test]
async fn an_authority_or_an_intermediate_that_expires_is_named() {
    let (mut cluster, _) = prepared(1);
    let end = now() + DAY;
    let expires = |it: &mut CertificateParams| set_validity(it, end, 365 * DAY);
    let authority = Authority::new_with(&cluster.path(""), "old authority", expires);
    let files = start(&mut cluster, &authority, 1).await;
    until_expiry_is(&cluster[1], "ca", end).await;
    let fact = reported(&cluster[1], EXPIRING).await.fact;
    assert!(fact.contains("ca.pem"), "{fact}");

    // The old CA stays in the file, but no longer matters to this node.
    let old = fs::read_to_string(&files.ca).unwrap();
    let authority = Authority::new(&cluster.path(""), "new authority");
    fs::write(&files.ca, old + &fs::read_to_string(&files.ca).unwrap()).unwrap();
    let mut middle = CertificateParams::default();
    middle.distinguished_name.push(DnType::CommonName, "middle");
    middle.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    expires(&mut middle);
    let signed = authority.certify_with("middle", HOST, |it| *it = middle.clone());
    let [certificate, key] =
        [signed.certificate, signed.key].map(|it| fs::read_to_string(it).unwrap());
    let issuer = Issuer::new(middle, KeyPair::from_pem(&key).unwrap());
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new([HOST.to_owned()]).unwrap();
    let leaf = leaf.signed_by(&key, &issuer).unwrap();
    fs::write(&files.certificate, leaf.pem() + &certificate).unwrap();
    fs::write(&files.key, key.serialize_pem()).unwrap();
    until_expiry_is(&cluster[1], "certificate", end).await;
    until("only the chain is named", || {
        let mut findings = cluster[1].status().findings();
        findings.retain(|it| it.kind.starts_with("certificate"));
        matches!(&findings[..], [it] if it.kind == EXPIRING && it.fact.contains("node-1.pem"))
    })
    .await;
}

#[tokio::test]
async fn servers_watch_the_certificate_of_their_witness_while_its_link_stays_open() {
    let (cluster, authority) = prepared(1);
    let first = cluster.standalone(1).tls(certify(&cluster, &authority, 1));
    let server = first.start().await.unwrap();
    let expires = |it: &mut CertificateParams| set_validity(it, now() + DAY, 365 * DAY);
    let _witness = Witness::builder(cluster.address(2), cluster.path("witness"))
        .join(2, cluster.address(1))
        .timeout(raftbare_kit::wait::TIMEOUT)
        .tls(authority.certify_with("witness", HOST, expires))
        .start()
        .await
        .unwrap();
    assert_eq!(reported(&server, EXPIRING).await.remedy.node, Some(2));
    authority.certify("witness", HOST, 2020);
    assert_eq!(reported(&server, INVALID).await.remedy.node, Some(2));
    logged("witness.pem has expired").await;
    authority.certify("witness", HOST, 2999);
    until("the problem ends", || finding(&server, INVALID).is_none()).await;
    // The handshakes of servers succeed with this one, but the witness can neither join nor relay requests.
    authority.certify_with("witness", HOST, |it| {
        it.extended_key_usages = vec![ServerAuth];
    });
    let invalid = reported(&server, INVALID).await;
    assert_eq!(invalid.remedy.node, Some(2));
    assert!(invalid.to_string().contains("clientAuth"), "{invalid}");
}

#[tokio::test]
async fn pem_files_work_as_editors_and_shells_save_them() {
    let (mut cluster, authority) = prepared(1);
    start(&mut cluster, &authority, 1).await;
    let other = Authority::new(&cluster.path("other"), "another authority");
    let other = fs::read_to_string(other.files("").ca).unwrap();
    let plain = authority.certify("client", HOST, 2999);
    let forms: [fn(&str) -> Vec<u8>; 5] = [
        |it| format!("\u{feff}{it}").replace('\n', "\r\n").into(),
        |it| {
            let text = format!("\u{feff}{it}");
            text.encode_utf16().flat_map(u16::to_le_bytes).collect()
        },
        |it| format!("  {}", it.replace('\n', "\t\n  ")).into(),
        |it| it.replace('\n', "\r").into(),
        |it| it.trim_end().into(),
    ];
    for form in forms {
        let saved = Tls {
            ca: cluster.path("saved-ca.pem"),
            ..authority.files("saved")
        };
        let read = |path| form(&fs::read_to_string(path).unwrap());
        // The CA that matters is appended, as during the replacement of a CA.
        fs::write(&saved.ca, [form(&other), read(&plain.ca)].concat()).unwrap();
        fs::write(&saved.certificate, read(&plain.certificate)).unwrap();
        fs::write(&saved.key, read(&plain.key)).unwrap();
        connect(&cluster, saved).await.unwrap();
    }
}
