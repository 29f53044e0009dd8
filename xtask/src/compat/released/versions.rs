//! The last release. The tests build no other.

/// A released version, and the commit with its sources.
#[derive(Clone, Copy)]
pub(super) struct Release {
    pub(super) version: &'static str,
    pub(super) commit: &'static str,
}

/// `docs/contributing.md` says what else changes with this constant.
pub(super) const NEWEST: Release = Release {
    version: "0.1.13",
    commit: "36d1390206bb98cbe2519c5535015d5300ee7e92",
};

#[cfg(test)]
mod tests {
    use super::NEWEST;
    use crate::util::process::root;
    use std::fs;

    /// The version of this tree: that of its packages and firmware images.
    const VERSION: &str = env!("CARGO_PKG_VERSION");

    fn read(path: &str) -> String {
        fs::read_to_string(root().join(path)).unwrap()
    }

    #[test]
    fn the_changelog_begins_with_this_version_and_the_last_release() {
        let changelog = read("core/CHANGELOG.md");
        let sections = changelog
            .lines()
            .filter_map(|line| line.strip_prefix("## "));
        let sections: Vec<_> = sections
            .map(|section| section.split(" - ").next().unwrap())
            .collect();
        assert_eq!(sections[..2], [VERSION, NEWEST.version]);
        assert!(changelog.contains(NEWEST.commit));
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
