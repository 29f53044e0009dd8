//! The versions whose binaries `cargo xtask released` has built.

use std::env;
use std::path::PathBuf;

/// The libraries that a binary is built on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Version {
    Release(u32, u32, u32),
    Today,
}

pub(crate) const V0_1_0: Version = Version::Release(0, 1, 0);
/// The last release whose key-value server has a runtime of its own.
pub(crate) const V0_1_3: Version = Version::Release(0, 1, 3);
/// The first release with SQLite, a witness, and a key-value server on `raftbare-server`.
pub(crate) const V0_1_4: Version = Version::Release(0, 1, 4);
/// The first release with peer lists, the admin protocol and format 2 of the database.
pub(crate) const V0_1_5: Version = Version::Release(0, 1, 5);
/// The first release whose key-value server sends its address in the handshake.
pub(crate) const V0_1_8: Version = Version::Release(0, 1, 8);

impl Version {
    fn parse(text: &str) -> Self {
        let numbers: Vec<_> = text.split('.').map(|part| part.parse().unwrap()).collect();
        Self::Release(numbers[0], numbers[1], numbers[2])
    }

    /// The path of a binary, such as `KV`.
    pub(crate) fn program(self, name: &str) -> PathBuf {
        built(&match self {
            Self::Release(major, minor, patch) => format!("{name}_{major}_{minor}_{patch}"),
            Self::Today => format!("{name}_TODAY"),
        })
    }
}

/// The releases of this run from `first` on. They always include the newest release.
pub(crate) fn since(first: Version) -> Vec<Version> {
    let all = variable("RELEASES");
    let all = all.split(' ').map(Version::parse);
    let releases: Vec<_> = all.filter(|release| *release >= first).collect();
    assert!(
        !releases.is_empty(),
        "this run has no release since {first:?}"
    );
    releases
}

/// Each release from `first` on, paired with today's version in both orders.
pub(crate) fn pairs_since(first: Version) -> impl Iterator<Item = (Version, Version)> {
    let pairs = |released| [(released, Version::Today), (Version::Today, released)];
    since(first).into_iter().flat_map(pairs)
}

/// The path of the binary with this name and version, such as `KV_TODAY`.
pub(crate) fn built(name: &str) -> PathBuf {
    variable(name).into()
}

fn variable(name: &str) -> String {
    let name = format!("RAFTBARE_{name}");
    env::var(&name).unwrap_or_else(|_| panic!("{name} is not set: run `cargo xtask released`"))
}
