//! [`between`]: compares two versions of a type. It finds the fields and variants that have changed their position, and the
//! numeric types whose encoding in postcard has changed.
//!
//! A name has moved if both versions have it, but at different positions. `Add` stays where it is if a new name such as `AddV1`
//! takes its position, so another part may then be called `Add`.
//!
//! Every other difference is allowed. The rules are symmetric: if an edit is allowed, so is its rollback.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fmt;

use super::probe::{Kind, Request};
use super::{Part, Shape, Shapes};
use crate::util::text::fold;

/// A difference with which a new type would misread the data of an old type.
#[derive(Debug)]
pub(crate) struct Change {
    /// Such as `User.role`.
    pub(crate) place: String,
    /// Such as "the variant `Admin` has moved".
    pub(crate) what: String,
    pub(crate) old_form: String,
    pub(crate) new_form: String,
    /// The text with which an operator accepts the change, such as `Role=Guest,Admin` or `User.age=i32`.
    pub(crate) name: String,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} in `{}`. The form recorded at an earlier start is {}, and this binary has {}",
            self.what, self.place, self.old_form, self.new_form
        )
    }
}

/// Returns the changes, the outermost first. `root` is the place of the whole type.
pub(crate) fn between(old: &Shapes, new: &Shapes, root: &str) -> Vec<Change> {
    let mut old_layout = Layout::new(old);
    let mut new_layout = Layout::new(new);
    let mut changes = Vec::new();
    let mut compared = HashSet::new();
    let mut pending = VecDeque::from([(Some(0), Some(0), root.to_owned())]);
    while let Some((old_index, new_index, place)) = pending.pop_front() {
        let (Some(old), Some(new)) = (old.get(old_index), new.get(new_index)) else {
            continue;
        };
        if old.kind == Kind::Number && new.kind == Kind::Number {
            changes.extend(changed_number(old, new, place));
            continue;
        }
        if !compared.insert((old_index, new_index)) {
            continue;
        }
        // With as many values as before, the fields may only be wrapped or grouped in another way.
        let is_same_width = old_layout.width(old_index) == new_layout.width(new_index);
        match (old.wrapped(), new.wrapped()) {
            (Some(inner), None) if is_same_width => {
                pending.push_back((inner.shape, new_index, place));
            }
            (None, Some(inner)) if is_same_width => {
                pending.push_back((old_index, inner.shape, new.place_of(0, &place)));
            }
            _ if old.kind == new.kind => {
                let old_slots = old_layout.slots(old);
                let new_slots = new_layout.slots(new);
                let moved = moved_name(&old_slots, &new_slots);
                // If only one side has hidden parts, the offsets can differ without any edit.
                let is_traced_alike = old_layout.guessed.contains(&old_index)
                    == new_layout.guessed.contains(&new_index);
                let may_be_regrouped =
                    is_same_width && (is_traced_alike || old.parts.len() != new.parts.len());
                for old_slot in &old_slots {
                    let successor = new_slots.iter().find(|slot| match may_be_regrouped {
                        true => (slot.offset, slot.width) == (old_slot.offset, old_slot.width),
                        false => slot.index == old_slot.index,
                    });
                    // If both names at a position have moved, their unrelated parts would only repeat that change. But a name
                    // that one side lacks can be a renaming, and accepting the move must not accept an edit within that part.
                    let successor = successor.filter(|slot| {
                        moved.is_none()
                            || slot.shares_name(old_slot)
                            || !slot.is_named_in(&old_slots)
                            || !old_slot.is_named_in(&new_slots)
                    });
                    pending.extend(successor.map(|slot| {
                        (old_slot.shape, slot.shape, new.place_of(slot.index, &place))
                    }));
                }
                changes.extend(
                    moved.map(|name| changed_order(old, new, name, place, new_index == Some(0))),
                );
            }
            _ => {}
        }
    }
    changes
}

fn changed_number(old: &Shape, new: &Shape, place: String) -> Option<Change> {
    let encoding = |number| match number {
        "u16" | "u32" | "u64" | "u128" => "varint",
        "i16" | "i32" | "i64" | "i128" => "zigzag",
        fixed_width => fixed_width,
    };
    (encoding(old.name.as_str()) != encoding(new.name.as_str())).then(|| Change {
        name: format!("{place}={}", new.name),
        place,
        what: "the encoding of a number has changed".into(),
        old_form: old.name.clone(),
        new_form: new.name.clone(),
    })
}

fn changed_order(old: &Shape, new: &Shape, moved: &str, place: String, is_root: bool) -> Change {
    let owner = new.name_or(&place).to_owned();
    let new_form = new.form();
    // The name of the change has the type and not the place, because commands and the state can share the type.
    let name = match new.kind {
        Kind::Enum if is_root => new_form.clone(),
        _ => format!("{owner}={new_form}"),
    };
    let (part, place) = match new.kind {
        Kind::Enum => ("variant", place),
        _ => ("field", owner),
    };
    let what = format!("the {part} `{moved}` has moved");
    Change {
        place,
        what,
        old_form: old.form(),
        new_form,
        name,
    }
}

/// Returns the first variant that has moved, given the name and the aliases of each.
pub(crate) fn moved_variant<'a>(
    old: &'a [Vec<String>],
    new: &'a [Vec<String>],
) -> Option<&'a String> {
    let slots = |variants: &'a [Vec<String>]| {
        Vec::from_iter(variants.iter().enumerate().map(|(index, names)| Slot {
            names,
            shape: None,
            index,
            offset: index,
            width: 1,
        }))
    };
    moved_name(&slots(old), &slots(new))
}

/// Returns the first name that both sides have, but at different positions.
fn moved_name<'a>(old: &[Slot<'a>], new: &[Slot<'a>]) -> Option<&'a String> {
    let arrivals = Vec::from_iter(new.iter().filter(|slot| !slot.stays(new, old)));
    let mut departures = old.iter().filter(|slot| !slot.stays(old, new));
    let moved = departures.find(|slot| arrivals.iter().any(|other| other.shares_name(slot)))?;
    moved.names.first()
}

/// Returns `add` for `addv1`.
fn without_version(folded: &str) -> Option<&str> {
    let rest = folded.trim_end_matches(|letter: char| letter.is_ascii_digit());
    rest.strip_suffix('v').filter(|_| rest.len() < folded.len())
}

/// A part, with its position in the encoding.
struct Slot<'a> {
    names: &'a [String],
    shape: Option<usize>,
    index: usize,
    /// The total width of the parts before this one.
    offset: usize,
    width: usize,
}

impl Slot<'_> {
    fn shares_name(&self, other: &Self) -> bool {
        let is_shared = |name: &String| other.names.iter().any(|own| fold(own) == fold(name));
        self.names.iter().any(is_shared)
    }

    fn is_named_in(&self, others: &[Self]) -> bool {
        others.iter().any(|other| other.shares_name(self))
    }

    fn covers(&self, other: &Self) -> bool {
        let end = |slot: &Self| slot.offset.saturating_add(slot.width);
        self.offset <= other.offset && end(other) <= end(self)
    }

    /// Returns whether this is `other` with a version in its name, which none of `others` has.
    fn is_version_of(&self, other: &Self, others: &[Self]) -> bool {
        let is_version = |name: &String| {
            let name = fold(name);
            let is_stem = |stem| other.names.iter().any(|plain| fold(plain) == stem);
            without_version(&name).is_some_and(is_stem)
        };
        self.names.iter().any(is_version) && !self.is_named_in(others)
    }

    /// Returns whether the other side has this part at the same position. `own` is the side of this part.
    fn stays(&self, own: &[Self], others: &[Self]) -> bool {
        // A new group of fields can take the name of any of its fields.
        let is_here =
            |other: &&Self| other.index == self.index || other.covers(self) || self.covers(other);
        let is_same = |other: &Self| {
            other.shares_name(self)
                || self.is_version_of(other, others)
                || other.is_version_of(self, own)
        };
        self.width == 0 || others.iter().filter(is_here).any(is_same)
    }
}

/// Computes the *width* of types: their number of values, if nested structs and tuples are flattened, as postcard does.
struct Layout<'a> {
    shapes: &'a Shapes,
    widths: HashMap<Option<usize>, usize>,
    /// The types in `widths` whose width includes a hidden part, which counts as one value.
    guessed: HashSet<Option<usize>>,
}

impl<'a> Layout<'a> {
    fn new(shapes: &'a Shapes) -> Self {
        Self {
            shapes,
            widths: HashMap::new(),
            guessed: HashSet::new(),
        }
    }

    fn width(&mut self, index: Option<usize>) -> usize {
        if let Some(&width) = self.widths.get(&index) {
            return width;
        }
        // This also ends the recursion of a struct that contains itself.
        self.widths.insert(index, 1);
        if let Some(Shape {
            kind: Kind::Fields,
            parts,
            ..
        }) = self.shapes.get(index)
        {
            let widths = parts.iter().map(|part| self.width(part.shape));
            let total = widths.fold(0, usize::saturating_add);
            self.widths.insert(index, total);
            let is_guessed = |part: &Part| {
                self.shapes.is_hidden(part.shape) || self.guessed.contains(&part.shape)
            };
            if parts.iter().any(is_guessed) {
                self.guessed.insert(index);
            }
        }
        self.widths[&index]
    }

    fn slots(&mut self, shape: &'a Shape) -> Vec<Slot<'a>> {
        let mut slots = Vec::new();
        let mut offset = 0;
        for (index, part) in shape.parts.iter().enumerate() {
            let width = match shape.kind {
                Kind::Fields => self.width(part.shape),
                _ => 1,
            };
            slots.push(Slot {
                names: &part.names,
                shape: part.shape,
                index,
                offset,
                width,
            });
            offset = offset.saturating_add(width);
        }
        slots
    }
}

impl Shapes {
    fn get(&self, index: Option<usize>) -> Option<&Shape> {
        self.0.get(index?).filter(|_| !self.is_hidden(index))
    }

    fn is_hidden(&self, index: Option<usize>) -> bool {
        let shape = index.and_then(|index| self.0.get(index));
        shape.is_some_and(|shape| shape.name == Request::HIDDEN.name)
    }
}

impl Shape {
    /// Returns the only field, if this is a struct or a tuple with one field.
    fn wrapped(&self) -> Option<&Part> {
        let is_wrapper = self.kind == Kind::Fields && self.parts.len() == 1;
        self.parts.first().filter(|_| is_wrapper)
    }

    fn name_or<'a>(&'a self, place: &'a str) -> &'a str {
        if self.name.is_empty() {
            place
        } else {
            &self.name
        }
    }

    /// Returns the place of a part, given the place of this shape.
    fn place_of(&self, index: usize, place: &str) -> String {
        let owner = self.name_or(place);
        match (self.kind, self.parts[index].names.first()) {
            (Kind::Enum, Some(variant)) => format!("{owner}::{variant}"),
            (_, Some(field)) => format!("{owner}.{field}"),
            (Kind::Map, _) if index == 0 => format!("{owner}.key"),
            (Kind::Fields, _) => format!("{owner}.{index}"),
            _ => owner.into(),
        }
    }

    fn form(&self) -> String {
        Vec::from_iter(self.parts.iter().map(|part| part.names.join("/"))).join(",")
    }
}
