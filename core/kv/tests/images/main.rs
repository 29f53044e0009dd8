//! Crash images: what a power failure may leave of the store, opened again and compared with what it has promised.
//!
//! Replicas work on disks in memory that keep each write and each sync. A power failure keeps all that was synced before, and of
//! the writes since then any sectors of 512 bytes. Images are made of all that a
//! failure at any point may leave: each prefix of the writes, the last write torn after each of its sectors, and
//! random sets of sectors, as disks may reorder what is not synced. Each is opened as after a restart; it must
//! hold what the last batch that was acknowledged has left, or, whole, the one that was on its way.

mod disk;
mod restarts;
mod windows;
mod work;

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use disk::{Content, Disk, Event};
use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use windows::{Window, windows};
use work::{Promise, Recording, open};

/// Opens an image as a restart does, and compares.
fn check(image: Content, promised: Option<usize>, work: &Recording) -> Result<(), String> {
    let (store, stored) = match open(&image.into(), work.id) {
        Ok(opened) => opened,
        Err(error) if promised.is_none() => {
            // The store was not there yet: nothing is lost with it.
            return match error.to_string().is_empty() {
                true => Err("an error without a reason".into()),
                false => Ok(()),
            };
        }
        Err(error) => return Err(format!("it does not open: {error}")),
    };
    let content = Promise::of(&*store, &stored).map_err(|it| it.to_string())?;
    let start = stored.fitting_start();
    let restarted = Replica::restart(work.id, ReplicaOptions::default(), stored, start);
    restarted.map_err(|it| it.to_string())?;
    let first = promised.unwrap_or(0);
    // What was promised; or what was on its way.
    let allowed = &work.contents[first..work.contents.len().min(first + 2)];
    match allowed.contains(&content) {
        true => Ok(()),
        false => Err(format!("content {first} was promised, and is not there")),
    }
}

/// Checks this number of images of all that a store has done. Returns how many were checked, and the errors.
fn check_all(work: &Recording, images: usize) -> (usize, Vec<String>) {
    let windows = windows(&work.events);
    let prefixes: usize = windows.iter().map(Window::prefixes).sum();
    // The prefixes first; the rest in equal shares.
    let share = images.saturating_sub(prefixes).div_ceil(windows.len());
    let next = AtomicUsize::new(0);
    let wrong = Mutex::new(Vec::new());
    let count = AtomicUsize::new(0);
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(window) = windows.get(at) else {
                        return;
                    };
                    for number in 0..window.prefixes() + share {
                        let (image, promised) = window.image(number);
                        count.fetch_add(1, Ordering::Relaxed);
                        if let Err(error) = check(image, promised, work) {
                            let line = format!("window {at}, image {number}: {error}");
                            wrong.lock().unwrap().push(line);
                        }
                    }
                }
            });
        }
    });
    (count.into_inner(), wrong.into_inner().unwrap())
}

/// No image loses anything. Only a long run has this number of images; others have every prefix, and at least a fifth.
fn expect_no_loss(what: &str, work: &Recording, images: usize) {
    let images = std::env::var_os("RAFTBARE_LONG").map_or(images / 5, |_| images);
    let begun = Instant::now();
    let (count, wrong) = check_all(work, images);
    println!(
        "{what}: {count} images of {} contents, in {:.1} s",
        work.contents.len(),
        begun.elapsed().as_secs_f64()
    );
    assert!(count >= images, "{count}");
    let some = wrong.iter().take(10).cloned().collect::<Vec<_>>();
    assert!(wrong.is_empty(), "{}:\n{}", wrong.len(), some.join("\n"));
}

#[test]
fn no_crash_image_of_a_log_loses_what_was_acknowledged() {
    expect_no_loss("a log, alone", &work::alone(400), 50_000);
    expect_no_loss("a log, following", &work::following(600), 50_000);
}

/// An fsync of the log can wait for a whole fsync of the snapshot.
#[test]
fn a_large_snapshot_is_synced_in_steps() {
    let disk = Disk::default();
    let (mut store, _) = open(&disk, NodeId::new(1)).unwrap();
    let mut file = store.create_own_snapshot().unwrap();
    disk.take_events();
    for _ in 0..9 {
        file.append(&vec![1; 1 << 20]).unwrap();
    }
    file.finish().unwrap();
    let events = disk.take_events();
    let steps = events.split(|it| matches!(it, Event::Sync(_)));
    assert_eq!(Vec::from_iter(steps.map(<[_]>::len)), [4, 4, 1, 0]);
}

/// The test of the test: a store that promises before it syncs is caught.
#[test]
fn an_acknowledgement_before_the_sync_is_detected() {
    let mut work = work::alone(40);
    let events = &mut work.events;
    // Each sync after the first contents comes too late.
    for at in 1..events.len() {
        if matches!(events[at], Event::Acknowledged(content) if content > 1) {
            let before = &events[..at];
            let sync = before.iter().rposition(|it| matches!(it, Event::Sync(_)));
            let promise = events.remove(at);
            events.insert(sync.unwrap(), promise);
        }
    }
    let (_, wrong) = check_all(&work, 10_000);
    println!("{} images tell of it", wrong.len());
    assert!(!wrong.is_empty());
}
