//! [`PortMonitor`]: derives the [`LinkState`] of a port from what has arrived in the last seconds.
//!
//! Time is counted in ticks of this board, so a board that was stalled by its flash does not blame its links.

use super::hello::NOT_KNOWN_YET;
use super::wiring::LinkState;

/// Number of ticks without a frame after which a link or a node counts as silent. A neighbour that sends no hellos still
/// floods a frame every eight heartbeats.
pub(super) const PATIENCE: u8 = 4;

/// The noise score at which a link counts as damaged, until the score is back at zero.
const MAX_NOISE: u32 = 30;

/// A damaged frame outweighs this many valid ones. Healthy links also lose a few frames, while a flash erase stalls the chip.
const DAMAGE_WEIGHT: u32 = 5;

/// Whether something has happened in each of the last eight ticks. The lowest bit is the current tick.
#[derive(Debug, Clone, Copy)]
pub(super) struct History(u8);

impl History {
    pub(super) const NEVER: Self = Self(0);

    pub(super) fn record(&mut self) {
        self.0 |= 1;
    }

    pub(super) fn advance(&mut self) {
        self.0 <<= 1;
    }

    fn is_within(self, ticks: u8) -> bool {
        self.0.trailing_zeros() < u32::from(ticks)
    }

    fn is_recent(self) -> bool {
        self.is_within(PATIENCE)
    }

    /// Returns whether it has happened recently, and in more than one tick.
    pub(super) fn is_repeated(self) -> bool {
        self.is_recent() && !self.0.is_power_of_two()
    }

    /// Returns whether it has happened recently, and also before that.
    fn is_lasting(self) -> bool {
        self.is_recent() && self.0 >> PATIENCE != 0
    }
}

#[derive(Debug)]
pub(super) struct PortMonitor {
    /// The result of the last tick.
    pub(super) state: LinkState,
    /// The board that has last sent a frame of its own on this link.
    pub(super) neighbour: Option<u8>,
    /// Any byte or UART error.
    pub(super) input: History,
    /// Own hellos that no other board has forwarded.
    pub(super) echo: History,
    /// Hellos of a neighbour that does not hear this board, since its last hello that does.
    pub(super) unheard: History,
    valid: History,
    /// Input at a time without valid frames. It need not contain a delimiter, and so may never count as a frame.
    garbage: History,
    /// Number of valid frames in this tick.
    frames: u8,
    /// The low bits of the receiver's count of damaged frames, at the last tick.
    damaged: u16,
    noise: u8,
    /// Number of ticks so far, up to 255.
    ticks: u8,
}

impl PortMonitor {
    pub(super) const NEW: Self = Self {
        state: LinkState::Starting,
        neighbour: None,
        input: History::NEVER,
        echo: History::NEVER,
        unheard: History::NEVER,
        valid: History::NEVER,
        garbage: History::NEVER,
        frames: 0,
        damaged: 0,
        noise: 0,
        ticks: 0,
    };

    /// Returns the neighbour for a hello. A board that keeps restarting must not seem to have a broken input.
    pub(super) fn heard(&self) -> Option<u8> {
        self.neighbour
            .or((self.ticks == 0).then_some(NOT_KNOWN_YET))
    }

    pub(super) fn on_valid_frame(&mut self) {
        self.valid.record();
        self.frames = self.frames.saturating_add(1);
    }

    /// Ends a tick. `damaged` is the receiver's count. On a bus, echoes and collisions are normal.
    pub(super) fn tick(&mut self, damaged: u32, may_be_bus: bool) {
        self.ticks = self.ticks.saturating_add(1);
        if self.echo.is_within(2) && !may_be_bus {
            // The frames that this board has forwarded have come back, too.
            self.valid = History::NEVER;
        }
        if self.valid.is_recent() || self.echo.is_recent() {
            self.garbage = History::NEVER;
        } else if self.input.is_within(1) {
            self.garbage.record();
        }
        if !self.valid.is_recent() {
            self.neighbour = None;
        }
        self.weigh_noise(damaged as u16);
        self.state = self.next_state(may_be_bus);
        for history in [
            &mut self.input,
            &mut self.echo,
            &mut self.unheard,
            &mut self.valid,
            &mut self.garbage,
        ] {
            history.advance();
        }
    }

    fn weigh_noise(&mut self, damaged: u16) {
        let new = damaged.wrapping_sub(core::mem::replace(&mut self.damaged, damaged));
        // The constant term lets an idle link recover within seconds.
        let credit = u32::from(core::mem::take(&mut self.frames)) + 2;
        let before = u32::from(self.noise);
        let noise = (before + DAMAGE_WEIGHT * u32::from(new)).saturating_sub(credit);
        // A single burst, such as from plugging a wire in, does not reach the limit.
        self.noise = noise.min(before + MAX_NOISE / 3).min(MAX_NOISE) as u8;
    }

    fn next_state(&self, may_be_bus: bool) -> LinkState {
        let was_damaged = self.state == LinkState::Damaged;
        if self.valid.is_recent() {
            let is_noisy = u32::from(self.noise) == MAX_NOISE || was_damaged && self.noise > 0;
            return match self.neighbour {
                _ if is_noisy && !may_be_bus => LinkState::Damaged,
                Some(neighbour) if self.unheard.is_lasting() => LinkState::OneWay(neighbour),
                neighbour => LinkState::Up(neighbour),
            };
        }
        match self.state {
            _ if self.echo.is_recent() => LinkState::Loopback,
            _ if self.garbage.is_repeated() => LinkState::Damaged,
            // The next ticks tell a damaged link from a silent one.
            state if self.garbage.is_recent() => state,
            LinkState::Starting if self.ticks < PATIENCE => LinkState::Starting,
            LinkState::Starting | LinkState::Silent => LinkState::Silent,
            _ => LinkState::Lost,
        }
    }
}
