//! Reads PEM files, also as editors and Windows shells save them.

use std::fs;
use std::path::Path;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

pub(super) const KEY_KINDS: &str = "ECDSA P-256 or P-384, Ed25519, or RSA with 2048 to 4096 bits";

/// Returns at least one certificate.
pub(super) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read(path, "certificate")?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    let all = all.ok().filter(|it| !it.is_empty());
    all.ok_or_else(|| unusable(path, "certificate"))
}

pub(super) fn key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let text = read(path, "private key")?;
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| {
        let has = |header| text.contains(header);
        if has("BEGIN ENCRYPTED PRIVATE KEY") || has("Proc-Type: 4,ENCRYPTED") {
            let path = path.display();
            format!("the key {path} has a passphrase: use a copy without one, from `openssl pkey -in {path} -out NEW_FILE`")
        } else if has("BEGIN OPENSSH PRIVATE KEY") || has("BEGIN DSA PRIVATE KEY") {
            unsupported_key(path)
        } else {
            unusable(path, "private key")
        }
    })
}

/// The crypto provider does not say why it rejects a key.
pub(super) fn unsupported_key(path: &Path) -> String {
    let path = path.display();
    format!(
        "the key {path} is of an unsupported kind, or is damaged: make a key with `openssl genpkey`, and a certificate for it. Use {KEY_KINDS}"
    )
}

pub(super) fn unusable(path: &Path, content: &str) -> String {
    let path = path.display();
    format!("{path} contains no {content} in PEM form, or is damaged: replace the file")
}

/// Returns the text of a file, with each section at the start of a line. The parser would silently skip any other section.
fn read(path: &Path, content: &str) -> Result<String, String> {
    let bytes = fs::read(path).map_err(|error| {
        let path = path.display();
        format!("cannot read the {content} {path}: correct the path, or the rights of the file ({error})")
    })?;
    // PEM is ASCII. So this decodes UTF-16 and drops byte order marks, also between files that were concatenated.
    let ascii = bytes.into_iter().filter(|it| it.is_ascii() && *it != 0);
    let text = String::from_iter(ascii.map(char::from));
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    Ok(Vec::from_iter(text.split(['\r', '\n']).map(str::trim)).join("\n"))
}
