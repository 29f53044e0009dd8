//! The TLS files of the hosts, and what can be wrong with them.

use std::fs;

use raftbare_server::Tls;
use rcgen::{ExtendedKeyUsagePurpose, date_time_ymd};

use super::authority::Authority;
use super::site::Site;

const HOST: &str = "127.0.0.1";
/// What an operator types who has no command from the doctor. [`Site::run`] fills in the files.
const OPTIONS: &str = " --tls-ca CA_FILE --tls-certificate CERTIFICATE_FILE --tls-key KEY_FILE";

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Defect {
    Expired,
    NotYetValid,
    OtherHost,
    ServerOnly,
    OtherKey,
    OtherAuthority,
}

impl Defect {
    pub(super) const ALL: [Self; 6] = [
        Self::Expired,
        Self::NotYetValid,
        Self::OtherHost,
        Self::ServerOnly,
        Self::OtherKey,
        Self::OtherAuthority,
    ];
}

/// Returns the files of a host, if the site uses TLS.
pub(super) fn files(site: &Site, host: u64) -> Option<Tls> {
    let files = site.authority.files(&name(host));
    site.setup.has_tls.then_some(files)
}

pub(super) fn options(site: &Site) -> &'static str {
    if site.setup.has_tls { OPTIONS } else { "" }
}

/// Gives a host valid files. Its process keeps running.
pub(super) fn renew(site: &mut Site, host: u64) {
    site.authority.certify(&name(host), HOST, 2999);
    site[host].has_bad_certificate = false;
}

pub(super) fn spoil(site: &mut Site, host: u64, defect: Defect) {
    let (authority, name) = (&site.authority, name(host));
    let own = authority.files(&name);
    let source = match defect {
        Defect::Expired => authority.certify("bad", HOST, 2020),
        Defect::NotYetValid => authority.certify_with("bad", HOST, |it| {
            it.not_before = date_time_ymd(2999, 1, 1);
        }),
        Defect::OtherHost => authority.certify("bad", "10.0.0.1", 2999),
        Defect::ServerOnly => authority.certify_with("bad", HOST, |it| {
            it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        }),
        Defect::OtherKey => Tls {
            key: authority.certify("other", HOST, 2999).key,
            ..authority.certify("bad", HOST, 2999)
        },
        Defect::OtherAuthority => {
            Authority::new(&site.home(host), "another authority").certify("bad", HOST, 2999)
        }
    };
    fs::rename(source.key, own.key).unwrap();
    fs::rename(source.certificate, own.certificate).unwrap();
    site[host].has_bad_certificate = true;
}

fn name(host: u64) -> String {
    format!("host-{host}")
}
