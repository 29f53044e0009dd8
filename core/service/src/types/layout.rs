//! [`Layout`]: where the values of a type are if nested structs and tuples are flattened, as postcard does.

use alloc::vec::Vec;

use super::slot::Slot;
use super::table::{Kind, Types};

/// The number of values in a type.
#[derive(Clone, Copy)]
pub(super) struct Width {
    pub(super) values: usize,
    /// Whether a hidden part was counted, as one value.
    pub(super) is_guessed: bool,
}

impl Width {
    const ONE: Self = Self {
        values: 1,
        is_guessed: false,
    };
}

pub(super) struct Layout<T> {
    types: T,
    /// By index, as far as they were needed.
    widths: Vec<Option<Width>>,
}

impl<T: Types> Layout<T> {
    pub(super) fn new(types: T) -> Self {
        let widths = alloc::vec![None; types.end()];
        Self { types, widths }
    }

    pub(super) fn width(&mut self, index: usize) -> Width {
        let (kind, len) = self.types.shape(index);
        let (Kind::Fields, Some(known)) = (kind, self.widths.get_mut(index)) else {
            let is_guessed = kind == Kind::Hidden;
            return Width {
                is_guessed,
                ..Width::ONE
            };
        };
        if let Some(width) = known {
            return *width;
        }
        // This ends the recursion of a struct that contains itself.
        *known = Some(Width::ONE);
        let mut total = Width {
            values: 0,
            ..Width::ONE
        };
        for position in 0..len {
            let part = self.width(self.types.part(index, position).1);
            total.values = total.values.saturating_add(part.values);
            total.is_guessed |= part.is_guessed;
        }
        self.widths[index] = Some(total);
        total
    }

    pub(super) fn slots(&mut self, index: usize) -> Vec<Slot<T::Names>> {
        let (kind, len) = self.types.shape(index);
        let mut slots = Vec::new();
        let mut start = 0_usize;
        for position in 0..len {
            let (names, shape) = self.types.part(index, position);
            let end = start.saturating_add(match kind {
                Kind::Fields => self.width(shape).values,
                _ => 1,
            });
            slots.push(Slot {
                names,
                shape,
                position,
                start,
                end,
            });
            start = end;
        }
        slots
    }
}
