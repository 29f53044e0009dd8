//! The released versions.

use crate::util::long::LONG;
use std::env;

/// A released version, and the commit with its sources.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Release {
    pub(super) version: &'static str,
    pub(super) commit: &'static str,
}

/// All releases, the oldest first. `docs/contributing.md` says how to add one.
pub(super) const RELEASES: [Release; 13] = [
    Release {
        version: "0.1.0",
        commit: "36566ea4ad9119fb12def48aedf057e0d9c82bd4",
    },
    Release {
        version: "0.1.1",
        commit: "1706e5e2ec1f6ca5132420cb505174ba8d5df56d",
    },
    Release {
        version: "0.1.2",
        commit: "38525ba4cd99262478375f77d9a4b58f9867ed9c",
    },
    Release {
        version: "0.1.3",
        commit: "1f1b4bbdddcd7c785c7fb7497bd7b642d8c63307",
    },
    Release {
        version: "0.1.4",
        commit: "626cd8a6fac90315786a36201d2ddc377ed4244b",
    },
    Release {
        version: "0.1.5",
        commit: "0d7276924862110a4d2a9d4da7546e56f8095755",
    },
    Release {
        version: "0.1.6",
        commit: "e9ae809396ea0707865e51a6e910f88e6565ea1e",
    },
    Release {
        version: "0.1.7",
        commit: "3f5810652b985ef87789f60d4cc1748583b2dab1",
    },
    Release {
        version: "0.1.8",
        commit: "9becb99e0e52c01b3c330dbc25e5aca0cb9f829d",
    },
    Release {
        version: "0.1.9",
        commit: "bea8e1ad4fcc2a1376176cec9301670875af2bfe",
    },
    Release {
        version: "0.1.10",
        commit: "162fc137d9d552bc5bd041afedabfcb89edf0bca",
    },
    Release {
        version: "0.1.11",
        commit: "27d11c303dd9460ac988405ed1fd0f9d53fec7b8",
    },
    Release {
        version: "0.1.12",
        commit: "906272e9c6a62a7dd7c1709d53023ff90d2a0204",
    },
];

pub(super) const NEWEST: Release = RELEASES[RELEASES.len() - 1];

/// The releases whose programs and servers are tested: all in a long run, and otherwise the newest.
pub(super) fn selected() -> &'static [Release] {
    match env::var_os(LONG) {
        Some(_) => &RELEASES,
        None => &[NEWEST],
    }
}

#[cfg(test)]
mod tests {
    use super::RELEASES;
    use crate::util::process::root;
    use std::fs;

    /// The version of this tree: that of its packages and firmware images.
    const VERSION: &str = env!("CARGO_PKG_VERSION");

    fn read(path: &str) -> String {
        fs::read_to_string(root().join(path)).unwrap()
    }

    #[test]
    fn the_changelog_has_a_section_for_this_version_and_each_release() {
        let changelog = read("core/CHANGELOG.md");
        let sections = changelog
            .lines()
            .filter_map(|line| line.strip_prefix("## "));
        let sections: Vec<_> = sections
            .map(|section| section.split(" - ").next().unwrap())
            .collect();
        let releases = RELEASES.iter().rev().map(|release| release.version);
        let expected: Vec<_> = [VERSION].into_iter().chain(releases).collect();
        assert_eq!(sections, expected);
        for release in RELEASES {
            assert!(changelog.contains(release.commit), "{}", release.version);
        }
    }

    #[test]
    fn all_packages_have_this_version() {
        let npm = format!("\"version\": \"{VERSION}\"");
        assert!(
            read("package.json").contains(&npm),
            "package.json lacks {npm}"
        );
        let manifest = read("Cargo.toml");
        let crates = manifest
            .lines()
            .filter(|line| line.starts_with("raftbare") && line.contains("version = "));
        for line in crates {
            assert!(line.contains(&format!("version = \"{VERSION}\"")), "{line}");
        }
    }
}
