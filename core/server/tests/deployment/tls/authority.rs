//! Certificates for the tests with TLS.

use std::fs;
use std::path::{Path, PathBuf};

use raftbare_server::Tls;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};

/// Makes certificates, in a directory with its own.
pub(crate) struct Authority {
    directory: PathBuf,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub(crate) fn new(directory: &Path, name: &str) -> Self {
        Self::new_with(directory, name, |_| ())
    }

    pub(crate) fn new_with(
        directory: &Path,
        name: &str,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Self {
        let key = new_key();
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        change(&mut params);
        fs::create_dir_all(directory).unwrap();
        let certificate = params.self_signed(&key).unwrap();
        fs::write(directory.join("ca.pem"), certificate.pem()).unwrap();
        Self {
            directory: directory.to_owned(),
            issuer: Issuer::new(params, key),
        }
    }

    /// Makes the files of a program, or renews them.
    pub(crate) fn certify(&self, program: &str, host: &str, last_year: i32) -> Tls {
        self.certify_with(program, host, |it| {
            it.not_after = date_time_ymd(last_year, 12, 31);
        })
    }

    pub(crate) fn certify_with(
        &self,
        program: &str,
        host: &str,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Tls {
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        change(&mut params);
        let key = new_key();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let tls = self.files(program);
        fs::write(&tls.certificate, certificate.pem()).unwrap();
        fs::write(&tls.key, key.serialize_pem()).unwrap();
        tls
    }

    pub(crate) fn files(&self, program: &str) -> Tls {
        Tls {
            ca: self.directory.join("ca.pem"),
            certificate: self.directory.join(format!("{program}.pem")),
            key: self.directory.join(format!("{program}.key")),
        }
    }
}

/// With rcgen's default, P-384, the handshakes of parallel clusters can overload a slow machine until they all time out.
fn new_key() -> KeyPair {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()
}
