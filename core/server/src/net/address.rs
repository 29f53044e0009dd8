//! [`Address`]: the parser of `HOST:PORT`, for nodes, clients and tools.

/// An address whose syntax is valid. Only the resolver can tell whether its host exists, so the rare spellings that it
/// knows stay valid, such as `127.1:7100` and `::1:7100`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Address<'a> {
    /// `HOST:PORT` as the user has spelled it, without a prefix or white space. Peers compare `first_nodes` by this text.
    pub(crate) text: &'a str,
    pub(crate) host: &'a str,
    pub(crate) port: u16,
}

pub(super) const INVALID_PORT: &str =
    "has an invalid port: write it as HOST:PORT, with a port from 1 to 65535";
pub(super) const INVALID_HOST: &str =
    "has no valid host: write a name or an IP address before the port";

impl<'a> Address<'a> {
    pub(crate) fn parse(input: &'a str) -> Result<Self, String> {
        let invalid = |reason: &str| Err(mistake(input, reason));
        let trimmed = input.trim_matches(is_space);
        let text = match trimmed.split_once("://") {
            None => trimmed,
            Some((scheme, rest)) if matches!(&*scheme.to_ascii_lowercase(), "http" | "tcp") => {
                rest.strip_suffix('/').unwrap_or(rest)
            }
            // Ignoring `https://` would suggest encryption where there is none.
            Some(_) => return invalid("is a URL: write it as HOST:PORT. TLS has its own settings"),
        };
        if text.contains('=') {
            return invalid("has a node ID or a name: write only HOST:PORT");
        }
        let is_allowed = |it: char| it.is_alphanumeric() || "-._:[]%*+".contains(it);
        if let Some(other) = text.chars().find(|it| !is_allowed(*it)) {
            return invalid(&format!(
                "contains {other:?}: write HOST:PORT, with commas between addresses"
            ));
        }
        let split = text.rsplit_once(':').filter(|_| !text.ends_with(']'));
        let Some((host, port)) = split.filter(|(_, port)| !port.is_empty()) else {
            return invalid("has no port: write it as HOST:PORT");
        };
        let Ok(port) = port.parse() else {
            return invalid(INVALID_PORT);
        };
        if host.is_empty() {
            return invalid(INVALID_HOST);
        }
        Ok(Self { text, host, port })
    }

    /// Returns the [`text`](Self::text) of a valid address.
    pub(crate) fn clean(input: &str) -> Result<String, String> {
        Address::parse(input).map(|it| it.text.to_owned())
    }
}

/// Returns the addresses in these texts, which commas and white space separate.
pub(crate) fn split(texts: &[String]) -> impl Iterator<Item = &str> {
    let is_separator = |it: char| it == ',' || is_space(it);
    let words = texts.iter().flat_map(move |it| it.split(is_separator));
    words.filter(|it| !it.is_empty())
}

/// Returns the error message for an address.
pub(super) fn mistake(input: &str, reason: &str) -> String {
    format!("the address `{}` {reason}", input.escape_debug())
}

/// Editors on Windows begin a file with a byte order mark.
fn is_space(character: char) -> bool {
    character.is_whitespace() || character == '\u{feff}'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spelling_of_a_usable_address_is_kept() {
        for text in [
            "Alpha.:07100",
            "büro:7100",
            "0.0.0.0:0",
            "127.1:7100",
            "::1:7100",
            "fe80::1%eth0:7100",
        ] {
            assert_eq!(Address::clean(text).as_deref(), Ok(text));
            let pasted = format!("\u{feff}HTTP://{text}/\r\n");
            assert_eq!(Address::clean(&pasted).as_deref(), Ok(text));
        }
    }
}
