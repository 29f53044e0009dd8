//! The text of a command that SQLite has failed.
//!
//! This text is a format, unlike other messages. The session table stores it as the command's answer, all servers must
//! store the same bytes, and clients of every release find SQLite's code in it.

const WITH_CODE: &str = "the command has failed with SQLite code ";
const WITHOUT_CODE: &str = "the command has failed, and has changed nothing: ";

/// Returns the text for a failure. Format 1 of the database names no code.
#[cfg(feature = "sqlite")]
pub(crate) fn encode(code: Option<i32>, cause: &str) -> String {
    match code {
        Some(code) => format!("{WITH_CODE}{code}, and has changed nothing: {cause}"),
        None => format!("{WITHOUT_CODE}{cause}"),
    }
}

/// Returns whether this is the text of a failure.
pub(crate) fn matches(text: &str) -> bool {
    text.starts_with(WITH_CODE) || text.starts_with(WITHOUT_CODE)
}

/// Returns SQLite's extended result code, if the text has one.
pub(super) fn decode(text: &str) -> Option<i32> {
    let (code, _) = text.strip_prefix(WITH_CODE)?.split_once(',')?;
    code.parse().ok()
}

#[cfg(all(test, feature = "sqlite"))]
mod tests {
    use super::*;

    #[test]
    fn released_error_texts_are_unchanged() {
        for (code, text) in [
            (
                Some(2067),
                "the command has failed with SQLite code 2067, and has changed nothing: 1, 2",
            ),
            (
                None,
                "the command has failed, and has changed nothing: 1, 2",
            ),
        ] {
            assert_eq!(encode(code, "1, 2"), text);
            assert_eq!(decode(text), code);
            assert!(matches(text));
        }
    }
}
