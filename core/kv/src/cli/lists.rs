//! Parsers for node IDs, addresses and lists. They tolerate what pasting from chats and documents adds.

use std::ffi::{OsStr, OsString};
use std::net::{Ipv6Addr, SocketAddrV6};

use raftbare_server::custom::check_place;
use tracing::warn;

/// A node ID and its address: `1=127.0.0.1:7001`.
pub(crate) type Peer = (u64, String);

/// The elements of one list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct List<T>(pub Vec<T>);

/// Reads `ID=HOST:PORT,...`.
pub(crate) fn peers(text: &str) -> Result<List<Peer>, String> {
    list(text, peer)
}

/// Reads `ID,ID,...`.
pub(crate) fn ids(text: &str) -> Result<List<u64>, String> {
    list(text, |text| id(&normalize(text)))
}

fn list<T>(text: &str, read: impl Fn(&str) -> Result<T, String>) -> Result<List<T>, String> {
    let text = normalize(text);
    // A trailing comma is left over from a longer list. An empty element between two commas is a mistake.
    let elements = text.strip_suffix(',').unwrap_or(&text).split(',');
    let elements = elements.map(|element| match element.trim() {
        "" => Err("an element of the list is empty".to_owned()),
        element => read(element),
    });
    elements.collect::<Result<_, _>>().map(List)
}

/// Reads `ID=HOST:PORT`.
pub(crate) fn peer(text: &str) -> Result<Peer, String> {
    let text = normalize(text);
    let (node_id, at) = text
        .split_once('=')
        .ok_or_else(|| format!("`{text}` is not ID=HOST:PORT"))?;
    Ok((id(node_id.trim())?, address(at)?))
}

/// Reads `ID=PLACE`, where `PLACE` is a serial device or `HOST:PORT`.
pub(crate) fn witness(text: &str) -> Result<Peer, String> {
    let text = normalize(text);
    let (node_id, endpoint) = text.split_once('=').ok_or_else(|| {
        format!("`{text}` is not ID=PLACE, such as 3=/dev/ttyACM0 or 3=10.0.0.3:7001")
    })?;
    let endpoint = address(endpoint).unwrap_or_else(|_| normalize(endpoint));
    check_place(&endpoint)?;
    Ok((id(node_id.trim())?, endpoint))
}

fn id(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| format!("`{text}` is not a node ID"))
}

/// Reads `HOST:PORT`.
pub(crate) fn address(text: &str) -> Result<String, String> {
    let text = normalize(text);
    let (host, port) = text.rsplit_once(':').unwrap_or((&text, ""));
    let host = host.trim();
    let is_host = match host.contains(':') {
        true => is_ipv6(host) || text.parse::<SocketAddrV6>().is_ok(),
        false => !host.is_empty() && !host.contains(is_separator),
    };
    let Some(port) = port.trim().parse::<u16>().ok().filter(|_| is_host) else {
        let examples = "such as 10.0.0.1:7001 or [::1]:7001";
        return Err(format!("`{text}` is not HOST:PORT, {examples}"));
    };
    match is_ipv6(host) && !is_ipv6(&text) {
        true => Ok(format!("[{host}]:{port}")),
        false => Ok(format!("{host}:{port}")),
    }
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || "/,;=@".contains(c)
}

/// Adds the missing brackets to an address such as `::1:7001`. That is also a valid IPv6 address without a port, so this logs
/// how it was interpreted.
#[must_use]
pub(crate) fn with_brackets(address: String) -> String {
    let Some((host, port)) = address.rsplit_once(':').filter(|_| is_ipv6(&address)) else {
        return address;
    };
    let read = format!("[{host}]:{port}");
    warn!("{address} is read as {read}: write the brackets, and the port after them");
    read
}

fn is_ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}

/// Removes invisible characters and surrounding spaces and quotes, and converts full-width characters to ASCII.
fn normalize(text: &str) -> String {
    let is_visible = |c: &char| {
        !matches!(
            c,
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}'
        )
    };
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '\u{3001}' => ',',
        _ => c,
    };
    let text: String = text.chars().filter(is_visible).map(narrow).collect();
    let is_around = |c: char| c.is_whitespace() || "\"'`´‘’‚‛“”„‟«»‹›".contains(c);
    text.trim_matches(is_around).to_owned()
}

/// Rejoins lists that the shell has split at spaces, as in `--peers 1=alpha:7001, 2=beta:7001`.
pub(crate) fn join_cut(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::new();
    for argument in arguments {
        match &mut joined[..] {
            [.., option, list] if is_continued(option, list, &argument) => list.push(argument),
            _ => joined.push(argument),
        }
    }
    joined
}

/// Returns whether `list` ends with a comma, and `next` parses as its continuation.
fn is_continued(option: &OsStr, list: &OsStr, next: &OsStr) -> bool {
    let (Some(option), Some(list), Some(next)) = (option.to_str(), list.to_str(), next.to_str())
    else {
        return false;
    };
    let option = match list.split_once('=') {
        Some((option, _)) if option.starts_with("--") => option,
        _ => option,
    };
    option == "--peers" && peers(next).is_ok() && normalize(list).ends_with(',')
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEERS: &str = "1=alpha:7001,2=10.0.0.2:7001,3=[::1]:7003";

    #[test]
    fn lists_are_parsed_in_their_common_spellings() {
        let expected = [(1, "alpha:7001"), (2, "10.0.0.2:7001"), (3, "[::1]:7003")];
        let expected = List(expected.map(|(id, at)| (id, at.to_owned())).to_vec());
        for text in [
            PEERS.to_owned(),
            PEERS.replace(',', ", "),
            PEERS.replace(',', " ,\n  "),
            PEERS.replace(',', ",\u{a0}"),
            PEERS.replace(',', "\u{ff0c}"),
            PEERS.replace(',', ",\u{3000}"),
            PEERS.replace('=', " = "),
            PEERS.replace('1', "\u{ff11}"),
            PEERS.replace("[::1]", "::1").replace("7003", "07003"),
            format!("{PEERS},"),
            format!("{PEERS}, \r\n"),
            format!("\u{feff}{PEERS}\u{200b}"),
            format!("\u{201c}{PEERS}\u{201d}"),
            format!("'{PEERS}'"),
            format!("`{PEERS}`,"),
        ] {
            let read = peers(&text);
            assert_eq!(read, Ok(expected.clone()), "{text:?}");
        }
        assert_eq!(ids(" 1, 2,\u{a0}3,\n"), Ok(List(vec![1, 2, 3])));
    }

    #[test]
    fn an_invalid_list_is_refused_with_the_reason() {
        for (text, problem) in [
            ("", "an element of the list is empty"),
            ("1=a:1,,3=c:3", "an element of the list is empty"),
            (",2=b:2", "an element of the list is empty"),
            ("alpha:7001", "`alpha:7001` is not ID=HOST:PORT"),
            ("one=alpha:7001", "`one` is not a node ID"),
            ("1=alpha", "`alpha` is not HOST:PORT"),
            ("1=:7001", "`:7001` is not HOST:PORT"),
            ("1=alpha:70010", "`alpha:70010` is not HOST:PORT"),
            (
                "1=http://alpha:7001",
                "`http://alpha:7001` is not HOST:PORT",
            ),
            ("1=a:1;2=b:2", "`a:1;2=b:2` is not HOST:PORT"),
            ("1=a:1 2=b:2", "`a:1 2=b:2` is not HOST:PORT"),
            ("1=::1", "`::1` is not HOST:PORT"),
            ("1=[::1]", "`[::1]` is not HOST:PORT"),
            ("1=[::1:7001", "`[::1:7001` is not HOST:PORT"),
        ] {
            let error = peers(text).unwrap_err();
            assert!(error.starts_with(problem), "{text}: {error}");
        }
    }

    #[test]
    fn an_ipv6_address_without_brackets_gets_them() {
        let read = |text| with_brackets(address(text).unwrap());
        assert_eq!(read("::1:7001"), "[::1]:7001");
        assert_eq!(read("2001:db8::1:17001"), "[2001:db8::1]:17001");
        assert_eq!(
            read("2001:db8:0:0:0:0:0:1:7001"),
            "[2001:db8:0:0:0:0:0:1]:7001"
        );
        assert_eq!(read("alpha:7001"), "alpha:7001");
    }

    #[test]
    fn lists_that_the_shell_has_cut_are_joined() {
        let joined = |line: &str| {
            let joined = join_cut(line.split(' ').map(OsString::from));
            let joined = joined.into_iter().map(|it| it.into_string().unwrap());
            joined.collect::<Vec<_>>().join(" ")
        };
        for (line, expected) in [
            (
                "kv --peers 1=a:1, 2=b:2, 3=c:3 --id 1",
                "kv --peers 1=a:1,2=b:2,3=c:3 --id 1",
            ),
            ("kv --peers=1=a:1, 2=b:2", "kv --peers=1=a:1,2=b:2"),
            // Other arguments stay what they are.
            ("kv get --peers 1=a:1, color", "kv get --peers 1=a:1, color"),
            (
                "kv put --peers 1=a:1 2=b:2 3",
                "kv put --peers 1=a:1 2=b:2 3",
            ),
            (
                "kv remove-node --peers 1=a:1, 2",
                "kv remove-node --peers 1=a:1, 2",
            ),
            ("kv put a, 2=b:2", "kv put a, 2=b:2"),
        ] {
            assert_eq!(joined(line), expected);
        }
    }
}
