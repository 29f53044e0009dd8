//! Describes what boards report about an unfinished replacement, and about a damaged store.

use anyhow::{Context as _, Result};
use embassy_time::{Duration, MockDriver, Timer};
use raftbare_embedded::service::Members;

use crate::applications::Flash;
use crate::replaced::{ANNOUNCEMENT, Bus, run, run_on};

/// Returns the view of board 1 while board 3 is unplugged, so that only the membership can tell of a replacement.
pub fn members(mut images: [Vec<u8>; 3]) -> Result<Members> {
    run(&mut images, &Bus::without(3), async |services| {
        Timer::after_secs(10).await;
        Ok(services[0].status().members)
    })
}

/// Returns an announcement from after the daily check has found damage in all stores.
pub fn announce_damage(images: [Vec<u8>; 3]) -> Result<Vec<u8>> {
    let flashes = images.map(Flash::holding);
    let bus = Bus::without(3);
    run_on(&flashes, &bus, async |_| {
        Timer::after_secs(10).await;
        for flash in &flashes {
            let bytes = &mut flash.0.borrow_mut().bytes;
            bytes.chunks_mut(4096).for_each(|sector| sector[0] ^= 1);
        }
        MockDriver::get().advance(Duration::from_secs(24 * 3_600));
        Timer::after_secs(10).await;
        Ok(())
    })?;
    let mut sent = bus.sent.take().into_iter();
    let last = sent.rfind(|payload| payload.starts_with(&[ANNOUNCEMENT, 0]));
    Ok(last.context("no board has announced its term")?.to_vec())
}

/// Describes the members before and after board 1 gets this announcement from board 2, and then finishes the replacement.
pub fn describe(mut images: [Vec<u8>; 3], announcement: &[u8]) -> Result<String> {
    let line = |when, members: Members| {
        format!(
            "{when}: voters [{}] joining [{}] damaged [{}]\n",
            members.voters, members.joining, members.damaged
        )
    };
    let mut text = line("stored", members(images.clone())?);
    let sent = announce_damage(images.clone())?;
    // The bytes before these have the term, which depends on the elections.
    text += &format!("identity and flags after damage: {:02x?}\n", &sent[6..]);
    let bus = Bus::default();
    run(&mut images, &bus, async |services| {
        for _ in 0..20 {
            bus.deliver(2, 1, announcement.try_into()?);
            Timer::after_millis(500).await;
        }
        text += &line("after the announcement", services[0].status().members);
        services[0].replace_node(3).await?;
        Timer::after_secs(10).await;
        text += &line("after the replacement", services[0].status().members);
        let sum = services[2].write(1).await?;
        Ok(text + &format!("after a write at board 3: {sum}\n"))
    })
}
