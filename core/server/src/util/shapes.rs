//! [`Shapes`]: the field names, variant names and numeric types within a type, as its `Deserialize` implementation reveals
//! them. A node compares them with those of the previous binary, to notice an edit that would misread stored data.
//!
//! serde-reflection cannot do this for a type that we do not know: its caller must name each nested enum, and supply a sample of
//! each type that validates its input.

use std::collections::{HashMap, VecDeque};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::probe::{Decoder, Key, Kind, Request};

pub(crate) mod changes;
mod probe;
#[cfg(test)]
mod tests;
mod texts;

/// A type, followed by the types within it. Each type is listed once, so a recursive type is a cycle. A newtype counts as its content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shapes(Vec<Shape>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Shape {
    kind: Kind,
    /// Such as `User` or `u32`. Empty for a tuple, a collection and the content of a variant. `?` for [`Request::HIDDEN`].
    name: String,
    parts: Vec<Part>,
}

/// A field, a variant or an element.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    /// The name and the aliases, if any.
    names: Vec<String>,
    /// An index into [`Shapes`]. `None` if the type has nothing to compare, as a string, or cannot be traced.
    shape: Option<usize>,
}

impl Shapes {
    /// Traces `T` as far as possible.
    pub(crate) fn of<T: DeserializeOwned>() -> Self {
        // A hand-written decoder can panic at the probe's input, which must not end the process.
        match cfg!(panic = "unwind") {
            true => Self::trace(Decoder::of::<T>()),
            false => Self::default(),
        }
    }

    /// Returns what is left of the shapes after any renaming, and any change of a number's width.
    pub(crate) fn layout(&self) -> impl Serialize {
        let Self(shapes) = self;
        let parts = |shape: &Shape| {
            let has_parts = |&index: &usize| !shapes[index].parts.is_empty();
            let nested = shape
                .parts
                .iter()
                .map(|part| part.shape.as_ref().is_some_and(has_parts));
            (shape.kind, Vec::from_iter(nested))
        };
        let compounds = shapes.iter().filter(|shape| !shape.parts.is_empty());
        Vec::from_iter(compounds.map(parts))
    }

    /// Returns the names of all fields and variants.
    pub(crate) fn part_names(&self) -> Vec<&String> {
        let Self(shapes) = self;
        let parts = shapes.iter().flat_map(|shape| &shape.parts);
        parts.flat_map(|part| &part.names).collect()
    }

    /// Returns the number of types.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    fn trace(decoder: Decoder) -> Self {
        let mut shapes: Vec<Shape> = Vec::new();
        let mut indexes = HashMap::new();
        let mut pending = VecDeque::from([(0, Vec::new())]);
        while let Some((parent, path)) = pending.pop_front() {
            let Some(request) = decoder.request_at(&path) else {
                continue;
            };
            // The visitors of all variants of an enum have the same type name.
            let variant = request.is_variant.then(|| path.clone());
            let index = *indexes.entry((request, variant)).or_insert_with(|| {
                let shape = Shape::at(decoder, &path, request);
                let paths = (0..shape.parts.len()).map(|part| [&path[..], &[part]].concat());
                pending.extend(paths.map(|path| (shapes.len(), path)));
                shapes.push(shape);
                shapes.len() - 1
            });
            if let Some(&position) = path.last() {
                shapes[parent].parts[position].shape = Some(index);
            }
        }
        Self(shapes)
    }
}

/// Returns the name and the aliases of each variant, by index. The result is empty unless `T` is a derived enum, or a newtype
/// around one.
pub(crate) fn variants_of<T: DeserializeOwned>() -> Vec<Vec<String>> {
    let decoder = Decoder::of::<T>();
    let request = decoder.request_at(&[]);
    let request = request.filter(|request| request.kind == Kind::Enum);
    let names = request.and_then(|request| names_by_index(decoder, &[], request.names));
    names.unwrap_or_default()
}

impl Shape {
    /// Returns the shape at this path, without the shapes of its parts.
    fn at(decoder: Decoder, path: &[usize], request: Request) -> Self {
        let names = match request.names {
            [] => vec![Vec::new(); request.unnamed_parts],
            // The number of fields counts even without their names, because it places the fields after this struct.
            names => names_by_index(decoder, path, names)
                .unwrap_or_else(|| vec![Vec::new(); names.len()]),
        };
        let parts = names.into_iter().map(|names| Part { names, shape: None });
        Self {
            kind: request.kind,
            name: request.name.into(),
            parts: parts.collect(),
        }
    }
}

/// Groups the names of fields or variants by index. Returns `None` if the decoder does not tell them apart as a derived one does.
///
/// serde's list of names includes the aliases, so a position in it is not an index. Instead, the decoder gets each index and each
/// name, and those that it takes for the same part belong together.
fn names_by_index(
    decoder: Decoder,
    path: &[usize],
    names: &[&'static str],
) -> Option<Vec<Vec<String>>> {
    let mut groups = HashMap::<u64, Vec<String>>::new();
    for &name in names {
        let identifier = decoder.identify(path, Key::Name(name))?;
        groups.entry(identifier).or_default().push(name.into());
    }
    let group_at = |index| decoder.identify(path, Key::Index(index));
    // A hand-written decoder need not identify its parts with an enum. They all look alike then.
    if names.len() > 1 && group_at(0) == group_at(1) {
        return None;
    }
    (0..groups.len())
        .map(|index| groups.remove(&group_at(index)?))
        .collect()
}
