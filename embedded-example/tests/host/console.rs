//! Typed lines, as people see them and as programs find their answers.

use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Waker};

use embassy_futures::join::join3;
use embassy_time::{Duration, MockDriver};
use raftbare_embedded::console::{Console, LineReader, Request};

use crate::support::clock;
use crate::support::random::Random;
use crate::support::wire::Wire;

/// A console whose requests are answered at once, and events that come in between.
async fn serve(console: &Console, typed: Wire, said: Wire) {
    let answer = async {
        loop {
            match console.request().await {
                Ok(Request::Echo(is_on)) => {
                    console.set_echo(is_on);
                    console.answer(format_args!("ok echo"));
                }
                Ok(request) => console.answer(format_args!("ok {request:?}")),
                Err(usage) => console.answer(format_args!("error {usage}")),
            }
        }
    };
    join3(console.read_from(typed), console.write_to(said), answer).await;
}

struct Session<'a> {
    future: Pin<&'a mut dyn Future<Output = ()>>,
    typed: Wire,
    said: Wire,
    text: Vec<u8>,
}

impl Session<'_> {
    /// Types keys at once, and waits until all is written.
    fn keys(&mut self, keys: &str) {
        self.typed.feed(keys.as_bytes());
        for _ in 0..20 {
            MockDriver::get().advance(Duration::from_millis(1));
            let _ = self
                .future
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()));
            self.said.carry(1000, 0, false, &mut Random::new(0));
        }
        self.text.extend(self.said.drain());
    }

    /// Types them one by one, as a person does.
    fn slowly(&mut self, keys: &str) {
        keys.chars().for_each(|key| self.keys(&key.to_string()));
    }

    fn text(&self) -> &str {
        str::from_utf8(&self.text).expect("a console says text")
    }

    /// The lines that a terminal shows, without empty lines at the end.
    fn screen(&self) -> Vec<String> {
        let mut screen = vec![String::new()];
        let (mut row, mut column) = (0, 0);
        let mut rest = self.text();
        while let Some(char) = rest.chars().next() {
            let sequence = ["\x1b[2K", "\x1b[G", "\x1b[A"]
                .into_iter()
                .find(|it| rest.starts_with(it));
            rest = &rest[sequence.map_or(char.len_utf8(), str::len)..];
            match (sequence, char) {
                (Some("\x1b[2K"), _) => screen[row].clear(),
                (Some("\x1b[A"), _) => row = row.saturating_sub(1),
                (Some(_), _) | (_, '\r') => column = 0,
                (_, '\n') => row += 1,
                (_, '\x08') => column -= 1,
                (_, char) => {
                    assert!(!char.is_control(), "{char:?}");
                    let line = &mut screen[row];
                    let mut chars: Vec<char> = line.chars().collect();
                    chars.resize(chars.len().max(column + 1), ' ');
                    chars[column] = char;
                    *line = chars.into_iter().collect();
                    column += 1;
                }
            }
            screen.resize(screen.len().max(row + 1), String::new());
        }
        let lines = screen.iter().map(|line| line.trim_end().to_owned());
        let mut lines: Vec<String> = lines.collect();
        while lines.last().is_some_and(String::is_empty) {
            lines.pop();
        }
        lines
    }

    /// The answers that a program finds when it reads lines and skips events. Some take a carriage return for an end, too.
    fn answers(&self) -> Vec<&str> {
        let lines = self.text().split(['\r', '\n']);
        lines
            .filter(|line| !line.is_empty() && !line.starts_with('*'))
            .collect()
    }
}

fn session(test: impl FnOnce(&Console, &mut Session<'_>)) {
    let _clock = clock();
    let console = Console::new();
    let (typed, said) = (Wire::default(), Wire::default());
    let future = pin!(serve(&console, typed.clone(), said.clone()));
    let mut session = Session {
        future,
        typed,
        said,
        text: Vec::new(),
    };
    test(&console, &mut session);
}

#[test]
fn input_is_echoed_and_gets_a_response() {
    session(|_, session| {
        session.slowly("stat");
        assert_eq!(session.screen(), ["* > stat"]);
        session.slowly("us\r");
        assert_eq!(session.screen(), ["* > status", "ok Status"]);
        assert!(!session.text().contains('\x1b'), "a plain terminal will do");
        session.keys("status\r\nhelp\n\n");
        assert_eq!(
            session.screen()[2..],
            ["* > status", "ok Status", "* > help", "ok Help"]
        );
        assert_eq!(session.answers(), ["ok Status", "ok Status", "ok Help"]);
    });
}

#[test]
fn keys_edit_the_line() {
    for (keys, shown, line) in [
        ("gex\x08t ab\x7f", "get a", "get a"),
        ("get clü\x08é", "get clé", "get clé"),
        ("nonsense\x03get a", "get a", "get a"),
        ("nonsense\x15get a", "get a", "get a"),
        ("get\ta", "get a", "get a"),
        ("ge\x1b[At\x1b[1;5D a\x1bOP\x1b[3~", "get a", "get a"),
        ("\x08\x08get a", "get a", "get a"),
        ("\u{feff}get a", "\u{feff}get a", "get a"),
    ] {
        session(|_, session| {
            session.slowly(keys);
            assert_eq!(session.screen(), [format!("* > {shown}")], "{keys:?}");
            session.slowly("\r");
            let key = line.strip_prefix("get ").expect("all of them read");
            let answer = format!("ok Get({key:?})");
            assert_eq!(session.screen().last(), Some(&answer), "{keys:?}");
            assert_eq!(session.answers(), [answer], "{keys:?}");
        });
    }
}

#[test]
fn an_event_in_between_leaves_the_line_whole() {
    session(|console, session| {
        session.keys("help\r");
        session.slowly("sta");
        console.say(format_args!("* 1/3 put a b"));
        session.slowly("tus");
        assert_eq!(session.screen()[2..], ["* 1/3 put a b", "* > status"]);
        session.slowly("\r");
        assert_eq!(
            session.screen()[2..],
            ["* 1/3 put a b", "* > status", "ok Status"]
        );
        assert_eq!(session.answers(), ["ok Help", "ok Status"]);
        let events: Vec<&str> = session
            .text()
            .lines()
            .filter(|line| line.contains("1/3"))
            .collect();
        assert_eq!(events, ["* 1/3 put a b"], "a program finds it, too");
    });
}

#[test]
fn programs_can_switch_the_echo_off() {
    session(|_, session| {
        session.keys("echo off\r");
        let before = session.text().len();
        session.slowly("status\r");
        assert_eq!(&session.text()[before..], "ok Status\r\n");
        session.keys("echo on\r");
        session.slowly("sta");
        assert_eq!(session.screen().last().map(String::as_str), Some("* > sta"));
    });
}

#[test]
fn a_line_that_is_too_long_can_be_shortened() {
    session(|_, session| {
        session.keys(&format!("get a{}", " ".repeat(200)));
        session.keys("\r");
        assert_eq!(
            session.answers(),
            ["error the line is too long: at most 128 bytes"]
        );
        session.keys(&format!("get b{}", " ".repeat(200)));
        session.slowly("\x08\r");
        assert_eq!(session.answers()[1..], ["ok Get(\"b\")"]);
    });
}

/// Linux sends back what comes in by a port that no program has set up: `cat /dev/ttyACM0`.
#[test]
fn echoed_output_is_not_taken_for_a_command() {
    session(|console, session| {
        session.keys("status\n");
        console.say(format_args!("* 1/3 put a b"));
        let mut seen = 0;
        for _ in 0..50 {
            let back: String = session.text()[seen..].replace('\r', "\r\n");
            seen = session.text().len();
            // In pieces, as packets of USB are.
            let (one, other) = back.split_at(back.len() / 2);
            session.keys(one);
            session.keys(other);
        }
        assert_eq!(
            session.screen(),
            ["* > status", "ok Status", "* 1/3 put a b"]
        );
    });
}

#[test]
fn an_echo_that_ends_within_a_line_does_not_swallow_the_first_command() {
    session(|_, session| {
        session.keys("* node 1 sta");
        MockDriver::get().advance(Duration::from_secs(1));
        session.keys("status\n");
        assert_eq!(session.screen(), ["* > status", "ok Status"]);
    });
}

/// A script that only writes, and closes the port.
#[test]
fn requests_are_taken_even_if_nobody_listens() {
    let _clock = clock();
    let console = Console::new();
    let typed = Wire::default();
    let taken = std::cell::Cell::new(0);
    let work = async {
        loop {
            if console.request().await.is_ok() {
                taken.set(taken.get() + 1);
                console.answer(format_args!("ok"));
            }
        }
    };
    // Nothing carries away what is said.
    let mut all = pin!(join3(
        console.read_from(typed.clone()),
        console.write_to(Wire::default()),
        work
    ));
    for _ in 0..50 {
        typed.feed(b"status\n");
    }
    for _ in 0..1500 {
        MockDriver::get().advance(Duration::from_millis(1));
        let _ = all.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    }
    assert_eq!(taken.get(), 50);
}

#[test]
fn telnet_ends_a_line_with_a_return_and_a_nul() {
    let mut reader = LineReader::default();
    let bytes = b"status\r\0\r\0help\r\0".iter();
    let lines = Vec::from_iter(bytes.filter_map(|&it| reader.push(it)).map(Result::unwrap));
    assert_eq!(lines, ["status", "help"]);
}
