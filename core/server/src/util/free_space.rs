//! The free disk space and memory, which limit what a copy of the state may take. Both are `u64::MAX` if they are unknown.

use std::fs;
use std::path::Path;

/// Returns the bytes that this process can still write to the file system of `path`.
pub(crate) fn disk(path: &Path) -> u64 {
    // A file system without a limit reports no size, and no free space.
    let space = fs4::statvfs(path).ok().filter(|it| it.total_space() > 0);
    space.map_or(u64::MAX, |it| it.available_space())
}

/// Fails unless `bytes` more fit on the file system of `path`. The error has the missing space.
pub(crate) fn check_disk(path: &Path, bytes: u64) -> std::io::Result<()> {
    /// A node can use the same disk, and stops if a write of its log fails.
    const RESERVE: u64 = 4 << 20;
    let (needed, free) = (bytes.saturating_add(RESERVE), disk(path));
    if needed <= free {
        return Ok(());
    }
    let text = format!(
        "the disk has only {} MB free: free at least {} MB more",
        free / 1_000_000,
        (needed - free).div_ceil(1_000_000)
    );
    Err(std::io::Error::new(std::io::ErrorKind::StorageFull, text))
}

/// Returns the bytes that this process can still allocate, on its machine and in its cgroups. Only Linux is asked.
pub(crate) fn memory() -> u64 {
    memory_under(Path::new("/"))
}

fn memory_under(root: &Path) -> u64 {
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    let of_machine = field(&read(&root.join("proc/meminfo")), "MemAvailable:");
    let of_machine = of_machine.map_or(u64::MAX, |kib| kib.saturating_mul(1024));

    let cgroups = read(&root.join("proc/self/cgroup"));
    let own = cgroups.lines().find_map(|it| it.strip_prefix("0::/"));
    let of_cgroup = |cgroup: &Path| {
        let dir = root.join("sys/fs/cgroup").join(cgroup);
        let max: u64 = read(&dir.join("memory.max")).trim().parse().ok()?;
        // The rest of a cgroup's usage is mostly page cache, which the kernel gives up when it must.
        let used = field(&read(&dir.join("memory.stat")), "anon")?;
        Some(max.saturating_sub(used))
    };
    let own_and_parents = Path::new(own.unwrap_or_default()).ancestors();
    own_and_parents
        .filter_map(of_cgroup)
        .fold(of_machine, u64::min)
}

/// Returns the number in the line that begins with this word.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|word| *word == name)?;
        words.next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limit_on_memory_counts() {
        let root = tempfile::tempdir().unwrap();
        let with = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            memory_under(root.path())
        };
        assert_eq!(with("proc/self/cgroup", "0::/slice/unit\n"), u64::MAX);
        let machine = "MemFree:  1 kB\nMemAvailable:  8 kB\n";
        assert_eq!(with("proc/meminfo", machine), 8_192);
        with("sys/fs/cgroup/slice/unit/memory.stat", "anon 100\n");
        assert_eq!(with("sys/fs/cgroup/slice/unit/memory.max", "max\n"), 8_192);
        with("sys/fs/cgroup/slice/memory.stat", "anon_thp 9\nanon 300\n");
        assert_eq!(with("sys/fs/cgroup/slice/memory.max", "5000\n"), 4_700);
    }
}
