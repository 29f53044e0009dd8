//! Sound keys and certificates that a node cannot use are not called damaged or foreign.

use std::fs;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use super::own_files::reported;
use super::{certify, connect, prepared, reason, start};

const HOST: &str = "127.0.0.1";
const CA: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);

#[tokio::test]
async fn a_passphrase_and_an_unsupported_key_are_named() {
    let (cluster, authority) = prepared(1);
    let tls = certify(&cluster, &authority, 1);
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
        .unwrap()
        .serialize_pem();
    let labelled = |kind: &str| key.replace("PRIVATE", &format!("{kind} PRIVATE"));
    let headers = "KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n";
    for (content, cause) in [
        (labelled("ENCRYPTED"), "has a passphrase"),
        (
            labelled("EC").replacen("KEY-----", headers, 1),
            "has a passphrase",
        ),
        (labelled("OPENSSH"), "unsupported kind"),
        // This changes the object identifier of the curve.
        (key.replace("AwEH", "AwEG"), "unsupported kind"),
        (String::new(), "contains no private key"),
    ] {
        fs::write(&tls.key, content).unwrap();
        let stop = cluster
            .builder(1)
            .tls(tls.clone())
            .start()
            .await
            .unwrap_err();
        assert!(stop.to_string().contains(cause), "{cause}: {stop}");
    }
}

#[tokio::test]
async fn a_missing_intermediate_and_a_self_signed_certificate_are_named_at_both_ends() {
    let (mut cluster, authority) = prepared(1);
    let mut middle = CertificateParams::default();
    middle.distinguished_name.push(DnType::CommonName, "middle");
    middle.is_ca = CA;
    let signed = authority.certify_with("middle", HOST, |it| *it = middle.clone());
    let middle_key = KeyPair::from_pem(&fs::read_to_string(signed.key).unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new([HOST.to_owned()]).unwrap();
    let mut as_ca = leaf.clone();
    as_ca.is_ca = CA;
    let bad = authority.files("bad");
    fs::write(&bad.key, key.serialize_pem()).unwrap();
    for (certificate, own_cause, cause) in [
        (
            leaf.signed_by(&key, &Issuer::new(middle, middle_key)),
            "issuer `CN=middle`",
            "intermediate",
        ),
        (
            leaf.self_signed(&key),
            "bad.pem is self-signed:",
            "self-signed",
        ),
        (
            as_ca.self_signed(&key),
            "bad.pem is self-signed:",
            "self-signed",
        ),
    ] {
        fs::write(&bad.certificate, certificate.unwrap().pem()).unwrap();
        let good = start(&mut cluster, &authority, 1).await;
        let text = reason(connect(&cluster, bad.clone()).await);
        assert!(text.contains(cause), "{text}");
        cluster.stop(1).await;

        cluster
            .start_with(1, cluster.builder(1).tls(bad.clone()))
            .await;
        let fact = reported(&cluster[1], "certificate_invalid").await.fact;
        assert!(fact.contains(own_cause), "{fact}");
        let text = reason(connect(&cluster, good).await);
        assert!(text.contains(cause), "{text}");
        cluster.stop(1).await;
    }
}
