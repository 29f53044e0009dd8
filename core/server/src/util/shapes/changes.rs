//! [`between`]: [compares](raftbare_service::types) two versions of a type, and puts each change into words.

use std::fmt;

use raftbare_service::types::{self, Edit, Pair, Types};

use super::probe::{Kind, Request};
use super::{Shape, Shapes};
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
    let mut changes = Vec::new();
    let place = root.to_owned();
    let root = Pair {
        old: 0,
        new: 0,
        place,
    };
    types::compare(old, new, root, &mut |pair, edit| {
        let (old, new) = (&old.0[pair.old], &new.0[pair.new]);
        changes.push(match edit {
            Edit::Number => changed_number(old, new, pair.place),
            Edit::Move { from, .. } => {
                let name = &old.parts[from].names[0];
                changed_order(old, new, name, pair.place, pair.new == 0)
            }
        });
    });
    changes
}

fn changed_number(old: &Shape, new: &Shape, place: String) -> Change {
    Change {
        name: format!("{place}={}", new.name),
        place,
        what: "the encoding of a number has changed".into(),
        old_form: old.name.clone(),
        new_form: new.name.clone(),
    }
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
    let names = |variants: &'a [Vec<String>]| Vec::from_iter(variants.iter().map(|it| Names(it)));
    old[types::moved_variant(&names(old), &names(new))?].first()
}

/// The name and the aliases of a part. Their case and their punctuation do not count.
#[derive(Clone, Copy)]
pub(crate) struct Names<'a>(&'a [String]);

impl Names<'_> {
    fn contains(self, folded: &str) -> bool {
        self.0.iter().any(|name| fold(name) == folded)
    }
}

impl types::Names for Names<'_> {
    fn shares(self, other: Self) -> bool {
        self.0.iter().any(|name| other.contains(&fold(name)))
    }

    fn is_version_of(self, other: Self) -> bool {
        let is_version =
            |name: &String| without_version(&fold(name)).is_some_and(|stem| other.contains(stem));
        self.0.iter().any(is_version)
    }
}

/// Returns `add` for `addv1`.
fn without_version(folded: &str) -> Option<&str> {
    let rest = folded.trim_end_matches(|letter: char| letter.is_ascii_digit());
    rest.strip_suffix('v').filter(|_| rest.len() < folded.len())
}

impl<'a> Types for &'a Shapes {
    type Names = Names<'a>;
    type Place = String;

    fn end(self) -> usize {
        self.0.len()
    }

    fn shape(self, index: usize) -> (types::Kind, usize) {
        let shape = self.0.get(index);
        shape.map_or((types::Kind::Plain, 0), |it| {
            (it.encoding(), it.parts.len())
        })
    }

    fn part(self, index: usize, position: usize) -> (Names<'a>, usize) {
        let part = &self.0[index].parts[position];
        (Names(&part.names), part.shape.unwrap_or(usize::MAX))
    }

    fn place_of(self, index: usize, position: usize, place: &String) -> String {
        self.0[index].place_of(position, place)
    }
}

impl Shape {
    fn encoding(&self) -> types::Kind {
        match (self.kind, self.name.as_str()) {
            (_, name) if name == Request::HIDDEN.name => types::Kind::Hidden,
            (Kind::Number, "u8") => types::Kind::U8,
            (Kind::Number, "i8") => types::Kind::I8,
            (Kind::Number, "f32") => types::Kind::F32,
            (Kind::Number, "f64") => types::Kind::F64,
            (Kind::Number, name) if name.starts_with('i') => types::Kind::Signed,
            (Kind::Number, _) => types::Kind::Unsigned,
            (Kind::Fields, _) => types::Kind::Fields,
            (Kind::Enum, _) => types::Kind::Enum,
            (Kind::Sequence, _) => types::Kind::Sequence,
            (Kind::Map, _) => types::Kind::Map,
        }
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
