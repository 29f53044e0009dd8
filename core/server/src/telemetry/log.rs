//! The log format of all programs: one line for each event, whatever its fields contain.

use std::io::{IsTerminal as _, Stderr, stderr};
use std::{env, fmt};

pub use tracing::level_filters::LevelFilter;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::{DefaultFields, Format, Writer};
use tracing_subscriber::fmt::{FormatFields, SubscriberBuilder};

use crate::util::text::one_line;

/// The values of `--log-level`, for a help text.
pub const LEVELS: &str = "off|error|warn|info|debug";

/// Parses `--log-level`. Templates of environment files leave unused variables empty, which means `info`.
pub fn parse_level(text: &str) -> Result<LevelFilter, &'static str> {
    match text.trim() {
        "" => Ok(LevelFilter::INFO),
        level => level
            .parse()
            .map_err(|_| "write off, error, warn, info or debug, without quotes"),
    }
}

/// Returns the builder of a subscriber that writes to standard error.
pub fn subscriber(
    level: LevelFilter,
) -> SubscriberBuilder<EscapedFields, Format, LevelFilter, fn() -> Stderr> {
    tracing_subscriber::fmt()
        // Otherwise the subscriber panics once standard error is closed.
        .log_internal_errors(false)
        .with_max_level(level)
        .with_ansi(stderr().is_terminal() && env::var_os("NO_COLOR").is_none())
        .fmt_fields(EscapedFields)
        .with_writer(stderr)
}

/// Formats the message and the fields of events and spans without control characters.
#[derive(Debug)]
pub struct EscapedFields;

impl<'a> FormatFields<'a> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'a>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&one_line(text))
    }
}
