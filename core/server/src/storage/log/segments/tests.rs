use super::*;
use crate::StopKind;
use crate::storage::log::DiskDirectory;

const SIZES: Sizes = Sizes {
    segment: 16 << 10,
    growth: 4 << 10,
};

/// Returns the keys of all records. A record has its key, and any bytes.
fn keys(dir: &dyn Directory) -> Vec<u64> {
    let mut keys = Vec::new();
    let opened = Segments::open(dir, SIZES, |record| {
        let key = u64::from_le_bytes(*record.first_chunk().unwrap());
        keys.push(key);
        Ok(key)
    });
    opened.unwrap();
    keys
}

fn files(dir: &dyn Directory, prefix: &str) -> Vec<String> {
    let mut names = dir.names().unwrap();
    names.retain(|it| it.starts_with(prefix));
    names
}

fn append(segments: &mut Segments, dir: &dyn Directory, key: u64, len: usize, dropped: u64) {
    let mut record = Vec::new();
    record::begin(&mut record);
    record.extend_from_slice(&key.to_le_bytes());
    record.resize(HEADER + len, b'x');
    let keys = Keys {
        highest: key,
        dropped,
    };
    segments.append(dir, &[], &mut record, keys).unwrap();
}

#[test]
fn files_are_recycled() {
    let path = tempfile::tempdir().unwrap();
    let dir = DiskDirectory::open(path.path(), false).unwrap();
    let mut segments = Segments::new(SIZES);
    for key in 1..=1_000 {
        append(&mut segments, &dir, key, 1_000, key.saturating_sub(30));
    }
    // 30 records fill two files; one grows, and one is free.
    assert!(files(&dir, FILE_PREFIX).len() <= 5);
    let keys = keys(&dir);
    assert!(keys[0] <= 971, "{}", keys[0]);
    assert_eq!(keys, (keys[0]..=1_000).collect::<Vec<_>>());
}

#[test]
fn a_record_can_be_longer_than_a_segment() {
    let path = tempfile::tempdir().unwrap();
    let dir = DiskDirectory::open(path.path(), false).unwrap();
    let mut segments = Segments::new(SIZES);
    for (key, len) in (1..).zip([100, 50_000, 100, 16_364, 16_365, 100]) {
        append(&mut segments, &dir, key, len, 0);
        assert_eq!(keys(&dir), (1..=key).collect::<Vec<_>>());
    }
}

#[test]
fn only_a_few_free_files_are_kept() {
    let path = tempfile::tempdir().unwrap();
    let dir = DiskDirectory::open(path.path(), false).unwrap();
    let mut segments = Segments::new(SIZES);
    for key in 1..=200 {
        append(&mut segments, &dir, key, 1_000, 0);
    }
    append(&mut segments, &dir, 201, 1_000, 200);
    while segments.clean(&dir).unwrap() {}
    assert_eq!(files(&dir, FILE_PREFIX).len(), 1 + MAX_FREE);
    assert_eq!(keys(&dir).last(), Some(&201));
}

/// Checks that the log does not open without this file.
fn assert_needed(dir: &dyn Directory, name: &str) {
    dir.rename(name, "aside").unwrap();
    let error = Segments::open(dir, SIZES, |_| Ok(0)).expect_err(name);
    assert_eq!(error.into_stop().kind(), StopKind::MissingData, "{name}");
    dir.rename("aside", name).unwrap();
}

#[test]
fn the_loss_of_any_live_file_is_noticed_at_every_length() {
    let path = tempfile::tempdir().unwrap();
    let dir = DiskDirectory::open(path.path(), false).unwrap();
    let mut segments = Segments::new(SIZES);
    for key in 1..=40 {
        append(&mut segments, &dir, key, 4_000, key.saturating_sub(9));
        for segment in &segments.used {
            assert_needed(&dir, &segment.file.name);
        }
        assert_eq!(keys(&dir).last(), Some(&key));
    }
    assert_eq!(files(&dir, "newest"), ["newest-segment-10"]);
}

/// Versions before 0.1.5 write no marker, and leave an existing marker behind.
#[test]
fn an_absent_or_lagging_marker_catches_up_at_the_next_start() {
    for lagging in [None, Some("newest-segment-2")] {
        let path = tempfile::tempdir().unwrap();
        let dir = DiskDirectory::open(path.path(), false).unwrap();
        let mut segments = Segments::new(SIZES);
        for key in 1..=3 {
            append(&mut segments, &dir, key, 10_000, 0);
        }
        dir.remove("newest-segment-3").unwrap();
        lagging.map(|it| dir.create(it).unwrap());
        let mut segments = Segments::open(&dir, SIZES, |_| Ok(0)).unwrap();
        segments.make_durable(&dir).unwrap();
        assert_eq!(files(&dir, "newest"), ["newest-segment-3"]);
        assert_needed(&dir, "log-3");
    }
}

/// Opens a log of twelve records of 1,000 bytes, after its file was truncated to this length.
fn open_truncated(len: u64) -> Result<Segments, StoreError> {
    let path = tempfile::tempdir().unwrap();
    let dir = DiskDirectory::open(path.path(), false).unwrap();
    let mut segments = Segments::new(SIZES);
    for key in 1..=12 {
        append(&mut segments, &dir, key, 1_000 - HEADER, 0);
    }
    let file = std::fs::File::options()
        .write(true)
        .open(path.path().join("log-1"));
    file.unwrap().set_len(len).unwrap();
    Segments::open(&dir, SIZES, |_| Ok(0))
}

#[test]
fn a_truncated_file_is_refused() {
    for len in [1_000, 1_600, 2_048, 7_010, 11_999] {
        let text = open_truncated(len).unwrap_err().to_string();
        assert!(
            text.contains(&format!("truncated to {len} bytes")),
            "{text}"
        );
    }
}

#[test]
fn a_file_whose_growth_was_interrupted_is_accepted() {
    for len in [8_192, 8_500, 9_010, 10_240, 12_100] {
        assert_eq!(
            open_truncated(len).unwrap().tail.end as u64,
            len - len % 1_000
        );
    }
}

/// This can fail only on a file system with large folios.
#[cfg(target_os = "linux")]
#[test]
fn the_kernel_charges_a_few_pages_for_a_small_write() {
    let charged = || -> Option<usize> {
        let text = std::fs::read_to_string("/proc/thread-self/io").ok()?;
        text.lines()
            .find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok())
    };
    let (path, sizes) = (tempfile::tempdir().unwrap(), Sizes::default());
    let dir = DiskDirectory::open(path.path(), true).unwrap();
    let mut segments = Segments::new(sizes);
    append(&mut segments, &dir, 1, 100, 0);
    for life in ["new", "reopened"] {
        let Some(before) = charged() else { return };
        (0..50).for_each(|_| append(&mut segments, &dir, 1, 3_000, 0));
        let each = (charged().unwrap() - before) / 50;
        assert!(each < 200 << 10, "{life}: {each} bytes");
        segments = Segments::open(&dir, sizes, |_| Ok(1)).unwrap();
        segments.make_durable(&dir).unwrap();
    }
}
