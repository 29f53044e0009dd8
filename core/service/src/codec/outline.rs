//! Formats and diffs values for error messages. This uses serde, because a state machine need not implement `Debug`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{Debug, Error};

use serde::ser::{self, Serialize, Serializer};

/// The maximum number of characters of a value in a message.
const MAX_TEXT: usize = 200;

/// Formats a value much as `Debug` would, truncated if it is long.
pub fn describe(value: &impl Serialize) -> String {
    value
        .serialize(Outliner)
        .map_or_else(|_| "?".into(), |it| it.text())
}

/// Like [`describe`], with room for a whole state, any part of which can be the cause of a failed test.
pub fn describe_state(state: &impl Serialize) -> String {
    let outline = state.serialize(Outliner);
    outline.map_or_else(|_| "?".into(), |outline| outline.text_up_to(100 * MAX_TEXT))
}

/// Describes where two values first differ. `name` is the root of the path in the description.
pub fn contrast<T: Serialize>(name: &str, one: &T, other: &T) -> Option<String> {
    one.serialize(Outliner)
        .ok()?
        .contrast(&other.serialize(Outliner).ok()?, name)
}

/// A value as a tree: its name or text, and its parts, each with a path step such as `.field` or `[7]`.
#[derive(Default, PartialEq)]
struct Outline {
    head: String,
    brackets: (&'static str, &'static str),
    parts: Vec<(Step, Outline)>,
}

#[derive(PartialEq)]
enum Step {
    Element(usize),
    TupleField(usize),
    Field(&'static str),
    Key(String),
}

impl Step {
    fn after(&self, path: &str) -> String {
        match self {
            Self::Element(position) => format!("{path}[{position}]"),
            Self::TupleField(position) => format!("{path}.{position}"),
            Self::Field(name) => format!("{path}.{name}"),
            Self::Key(key) => format!("{path}[{key}]"),
        }
    }
}

impl Outline {
    fn new(head: &str, brackets: (&'static str, &'static str)) -> Self {
        Self {
            head: head.into(),
            brackets,
            parts: Vec::new(),
        }
    }

    fn leaf(value: impl Debug) -> Self {
        Self {
            head: format!("{value:?}"),
            ..Self::default()
        }
    }

    fn text(&self) -> String {
        self.text_up_to(MAX_TEXT)
    }

    fn text_up_to(&self, max_chars: usize) -> String {
        let parts = self
            .parts
            .iter()
            .take(max_chars)
            .map(|(step, part)| match step {
                Step::Element(_) | Step::TupleField(_) => part.text_up_to(max_chars),
                Step::Field(name) => format!("{name}: {}", part.text_up_to(max_chars)),
                Step::Key(key) => format!("{key}: {}", part.text_up_to(max_chars)),
            });
        let (open, close) = self.brackets;
        let text = format!(
            "{}{open}{}{close}",
            self.head,
            parts.collect::<Vec<_>>().join(", ")
        );
        match text.chars().nth(max_chars) {
            Some(_) => text.chars().take(max_chars).chain(['…']).collect(),
            None => text,
        }
    }

    fn contrast(&self, other: &Self, path: &str) -> Option<String> {
        if self.head != other.head {
            return Some(format!(
                "`{path}` is {} in one, and {} in the other",
                self.text(),
                other.text()
            ));
        }
        let position = (0..self.parts.len().max(other.parts.len()))
            .find(|&at| self.parts.get(at) != other.parts.get(at))?;
        for (has, lacks) in [(self, other), (other, self)] {
            if let Some((step, part)) = has.parts.get(position)
                && lacks.parts.iter().all(|it| it.0 != *step)
            {
                return Some(format!(
                    "`{}` is {} in one, and missing in the other",
                    step.after(path),
                    part.text()
                ));
            }
        }
        let (one, other) = (self.parts.get(position)?, other.parts.get(position)?);
        match one.0 == other.0 {
            true => one.1.contrast(&other.1, &one.0.after(path)),
            false => Some(format!("`{path}` has its keys in another order")),
        }
    }

    fn push<T: Serialize + ?Sized>(
        &mut self,
        field: Option<&'static str>,
        value: &T,
    ) -> Result<(), Error> {
        let step = match field {
            Some(name) => Step::Field(name),
            None if self.brackets.0 == "[" => Step::Element(self.parts.len()),
            None => Step::TupleField(self.parts.len()),
        };
        self.parts.push((step, value.serialize(Outliner)?));
        Ok(())
    }
}

struct Outliner;

type Name = &'static str;

/// Defines the methods whose outline follows from their arguments.
macro_rules! begin {
    ($($method:ident($($argument:tt: $type:ty),*) => $outline:expr;)*) => {$(
        fn $method(self, $($argument: $type),*) -> Result<Outline, Error> {
            Ok($outline)
        }
    )*};
    ($($method:ident: $type:ty,)*) => {
        begin! { $($method(value: $type) => Outline::leaf(value);)* }
    };
}

impl Serializer for Outliner {
    type Ok = Outline;
    type Error = Error;
    type SerializeSeq = Outline;
    type SerializeTuple = Outline;
    type SerializeTupleStruct = Outline;
    type SerializeTupleVariant = Outline;
    type SerializeMap = Outline;
    type SerializeStruct = Outline;
    type SerializeStructVariant = Outline;

    begin! {
        serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64, serialize_i128: i128,
        serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64, serialize_u128: u128,
        serialize_f32: f32, serialize_f64: f64, serialize_bool: bool, serialize_char: char,
        serialize_str: &str, serialize_bytes: &[u8],
    }

    begin! {
        serialize_unit() => Outline::leaf(());
        serialize_none() => Outline::leaf(None::<()>);
        serialize_unit_struct(name: Name) => Outline::new(name, ("", ""));
        serialize_unit_variant(_: Name, _: u32, name: Name) => Outline::new(name, ("", ""));
        serialize_seq(_: Option<usize>) => Outline::new("", ("[", "]"));
        serialize_map(_: Option<usize>) => Outline::new("", ("{", "}"));
        serialize_tuple(_: usize) => Outline::new("", ("(", ")"));
        serialize_tuple_struct(name: Name, _: usize) => Outline::new(name, ("(", ")"));
        serialize_tuple_variant(_: Name, _: u32, name: Name, _: usize) => Outline::new(name, ("(", ")"));
        serialize_struct(name: Name, _: usize) => Outline::new(name, (" { ", " }"));
        serialize_struct_variant(_: Name, _: u32, name: Name, _: usize) => Outline::new(name, (" { ", " }"));
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<Outline, Error> {
        self.serialize_newtype_struct("Some", value)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<Outline, Error> {
        let mut outline = Outline::new(name, ("(", ")"));
        outline.push(None, value).map(|()| outline)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        name: Name,
        value: &T,
    ) -> Result<Outline, Error> {
        self.serialize_newtype_struct(name, value)
    }
}

/// Implements the traits that serialize a compound value part by part.
macro_rules! collect {
    ($($trait:ident::$method:ident($($name:ident)?) => $field:expr;)*) => {$(
        impl ser::$trait for Outline {
            type Ok = Self;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result<(), Error> {
                self.push($field, value)
            }

            fn end(self) -> Result<Self, Error> {
                Ok(self)
            }
        }
    )*};
}

collect! {
    SerializeSeq::serialize_element() => None;
    SerializeTuple::serialize_element() => None;
    SerializeTupleStruct::serialize_field() => None;
    SerializeTupleVariant::serialize_field() => None;
    SerializeStruct::serialize_field(name) => Some(name);
    SerializeStructVariant::serialize_field(name) => Some(name);
}

impl ser::SerializeMap for Outline {
    type Ok = Self;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.parts
            .push((Step::Key(key.serialize(Outliner)?.text()), Self::default()));
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.parts.last_mut().ok_or(Error)?.1 = value.serialize(Outliner)?;
        Ok(())
    }

    fn end(self) -> Result<Self, Error> {
        Ok(self)
    }
}
