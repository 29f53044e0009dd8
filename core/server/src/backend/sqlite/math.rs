//! SQLite's math functions, computed by the crate `libm`.
//!
//! SQLite has them only if it was compiled so, and then calls the C library, whose last bits differ between platforms.

use std::f64::consts::PI;

use rusqlite::Connection;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Value, ValueRef};

type Unary = fn(f64) -> f64;
type Binary = fn(f64, f64) -> f64;

/// These functions return an integer unchanged.
const ROUNDING: &[(&str, Unary)] = &[
    ("ceil", libm::ceil),
    ("ceiling", libm::ceil),
    ("floor", libm::floor),
    ("trunc", libm::trunc),
];

const UNARY: &[(&str, Unary)] = &[
    ("acos", libm::acos),
    ("acosh", libm::acosh),
    ("asin", libm::asin),
    ("asinh", libm::asinh),
    ("atan", libm::atan),
    ("atanh", libm::atanh),
    ("cos", libm::cos),
    ("cosh", libm::cosh),
    ("exp", libm::exp),
    ("sin", libm::sin),
    ("sinh", libm::sinh),
    ("sqrt", libm::sqrt),
    ("tan", libm::tan),
    ("tanh", libm::tanh),
    ("degrees", |x| x * (180.0 / PI)),
    ("radians", |x| x * (PI / 180.0)),
    ("ln", |x| libm::log(positive(x))),
    ("log", |x| libm::log10(positive(x))),
    ("log10", |x| libm::log10(positive(x))),
    ("log2", |x| libm::log2(positive(x))),
];

const BINARY: &[(&str, Binary)] = &[
    ("atan2", libm::atan2),
    ("log", |base, x| match libm::log(positive(base)) {
        0.0 => f64::NAN,
        divisor => libm::log(positive(x)) / divisor,
    }),
    ("mod", libm::fmod),
    ("pow", libm::pow),
    ("power", libm::pow),
];

pub(super) fn register(connection: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8
        | FunctionFlags::SQLITE_INNOCUOUS
        | FunctionFlags::SQLITE_DETERMINISTIC;
    for &(name, function) in ROUNDING {
        connection.create_scalar_function(name, 1, flags, move |call| {
            Ok(match number(call, 0) {
                Some(Value::Real(x)) => Some(Value::Real(function(x))),
                other => other,
            })
        })?;
    }
    for &(name, function) in UNARY {
        connection
            .create_scalar_function(name, 1, flags, move |call| Ok(real(call, 0).map(function)))?;
    }
    for &(name, function) in BINARY {
        connection.create_scalar_function(name, 2, flags, move |call| {
            let arguments = real(call, 0).zip(real(call, 1));
            Ok(arguments.map(|(x, y)| function(x, y)))
        })?;
    }
    connection.create_scalar_function("pi", 0, flags, |_| Ok(PI))
}

/// Replaces a number that has no logarithm with NaN, which SQLite turns into NULL.
fn positive(x: f64) -> f64 {
    if x > 0.0 { x } else { f64::NAN }
}

/// Returns an argument if it is a number, or a text that consists of a number.
fn number(call: &Context<'_>, at: usize) -> Option<Value> {
    match call.get_raw(at) {
        ValueRef::Integer(x) => Some(Value::Integer(x)),
        ValueRef::Real(x) => Some(Value::Real(x)),
        // Rust would also parse `inf` and `nan`.
        ValueRef::Text(text) if text.iter().any(u8::is_ascii_digit) => {
            let text = str::from_utf8(text.trim_ascii()).ok()?;
            let integer = text.parse().map(Value::Integer);
            integer.or_else(|_| text.parse().map(Value::Real)).ok()
        }
        _ => None,
    }
}

fn real(call: &Context<'_>, at: usize) -> Option<f64> {
    match number(call, at)? {
        Value::Integer(x) => Some(x as f64),
        Value::Real(x) => Some(x),
        _ => None,
    }
}
