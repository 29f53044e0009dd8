//! The records of servers and boards, which refuse a program that would change the stored data.

use anyhow::{Context as _, Result};
use raftbare_embedded::service::Stop;
use raftbare_embedded::store::{Layout, OpenError};
use raftbare_released::files::{directory, unpack, unpack_directory};
use raftbare_released::stock::{Amounts, Command, IMAGE_IDS, LAYOUT, Stock, amounts, boot};
use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};

use crate::CLOCK;
use crate::tables::{METADATA, REPLAY_CHECK};

/// Starts a server on a copy of the store. Returns its state before another write.
async fn serve<const TO_STATE: u64, const TO_ANSWER: u64>() -> Result<Amounts> {
    let copy = tempfile::tempdir()?;
    let from = directory().join(format!("{REPLAY_CHECK}.store"));
    unpack_directory(&from, &copy.path().join("store"))?;
    let builder = Service::<Stock<TO_STATE, TO_ANSWER>>::builder(1, copy.path());
    let service = builder.start().await?;
    let found = service.read(|stock| stock.0.clone()).await?;
    assert_eq!(
        service.write(Command::Discard("milk".into())).await?,
        1 + TO_ANSWER
    );
    service.shutdown().await?;
    Ok(found)
}

#[tokio::test]
async fn a_replay_record_admits_a_binary_with_the_same_state() -> Result<()> {
    assert_eq!(serve::<0, 0>().await?, amounts());
    // With other responses, only the digest can show that the state is the same.
    assert_eq!(serve::<0, 1>().await?, amounts());
    Ok(())
}

#[tokio::test]
async fn a_replay_record_refuses_a_binary_with_another_state() -> Result<()> {
    let error = serve::<1, 0>().await.err().context("the server starts")?;
    // This text also needs the recorded responses and types to match.
    assert!(error.to_string().contains("gets another state"), "{error}");
    Ok(())
}

/// An image that has never run on the board.
const NEW_IMAGE: u32 = 7;

/// Boots a board on a copy of the flash. Returns why it stops, or else its state before another write.
fn boot_stock<const TO_STATE: u64>(layout: Layout, image_id: u32) -> Result<Result<Amounts, Stop>> {
    let _clock = CLOCK.lock();
    boot::<Stock<TO_STATE>, _>(&mut flash()?, layout, image_id, async |service| {
        let found = service.read(|stock| stock.0.clone()).await?;
        assert_eq!(service.write(Command::Discard("milk".into())).await?, 1);
        Ok(found)
    })
}

fn flash() -> Result<Vec<u8>> {
    unpack(&directory().join(format!("{METADATA}.bin.gz")))
}

#[test]
fn the_sum_of_a_board_admits_only_a_new_firmware_with_the_same_state() -> Result<()> {
    assert_eq!(boot_stock::<0>(LAYOUT, NEW_IMAGE)?, Ok(amounts()));
    assert_eq!(boot_stock::<1>(LAYOUT, NEW_IMAGE)?, Err(Stop::Changed));
    Ok(())
}

#[test]
fn a_board_never_refuses_an_image_that_has_run() -> Result<()> {
    for image_id in IMAGE_IDS {
        assert_eq!(boot_stock::<1>(LAYOUT, image_id)?.err(), None);
    }
    Ok(())
}

#[test]
fn a_board_refuses_a_store_that_has_left_its_addresses() -> Result<()> {
    let moved = Layout { start: 0, ..LAYOUT };
    let refusal = Stop::Open(OpenError::OtherLayout);
    assert_eq!(boot_stock::<0>(moved, NEW_IMAGE)?, Err(refusal));
    Ok(())
}

#[test]
fn a_board_refuses_a_firmware_whose_variants_have_moved() -> Result<()> {
    #[derive(Default, Serialize, Deserialize)]
    struct Swapped;

    #[derive(Serialize, Deserialize)]
    enum SwappedCommand {
        Discard(String),
        Deliver(String, u64),
    }

    impl StateMachine for Swapped {
        type Command = SwappedCommand;
        type Answer = ();

        fn apply(&mut self, _: SwappedCommand, _: &Context) {}
    }

    let _clock = CLOCK.lock();
    let booted = boot::<Swapped, _>(&mut flash()?, LAYOUT, NEW_IMAGE, async |_| Ok(()))?;
    assert_eq!(booted, Err(Stop::Reordered("SwappedCommand::Deliver")));
    Ok(())
}
