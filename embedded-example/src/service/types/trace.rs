//! [`Traced`]: builds the [record] of a firmware, by [probing](super::probe) one part after the other.
//!
//! A type that is used at several places is listed once. What lies beyond a limit counts as hidden, and is not compared. So does
//! a type within itself, whose parts are listed further out.

use alloc::vec::Vec;

use raftbare_service::types::Kind;

use super::probe::{Decoder, Request};
use super::record::{self, HEAD, MAX_WORDS, Name};

/// Bounds the stack.
const MAX_DEPTH: usize = 16;

/// Bounds the time of a boot. Each element of an array is a step, with all that it contains.
const MAX_STEPS: usize = 10_000;

/// The words of a record.
pub(super) struct Traced(Vec<Word>);

#[derive(Clone, Copy)]
struct Word {
    bits: u32,
    /// The name of the type or the part, for a message.
    label: &'static str,
}

impl Traced {
    /// Traces the command and the state. `feed` is called before each step.
    pub(super) fn new(
        (version, image): (u32, u32),
        decoders: [Decoder; 2],
        may_make_up: bool,
        feed: &dyn Fn(),
    ) -> Self {
        let head = [(version, "Command"), (0, "State"), (image, "")];
        let head = head.map(|(bits, label)| Word { bits, label });
        let mut tracer = Tracer {
            words: head.to_vec(),
            free_words: MAX_WORDS - HEAD,
            steps_left: MAX_STEPS,
            path: [0; _],
            may_make_up,
            feed,
        };
        let [command, state] = decoders.map(|decoder| {
            let request = decoder.follow(&[], may_make_up).request;
            tracer.add(decoder, &request, None)
        });
        tracer.words[1].bits = record::roots(command, state);
        Self(tracer.words)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for word in &self.0 {
            bytes.extend_from_slice(&word.bits.to_le_bytes());
        }
        bytes
    }

    /// Returns the name that the word at this position stands for.
    pub(super) fn label(&self, position: usize) -> &'static str {
        self.0.get(position).map_or("", |word| word.label)
    }
}

struct Tracer<'a> {
    /// The complete types, each after those within it.
    words: Vec<Word>,
    /// An outer type reserves its words first, so that a full record lacks only inner types.
    free_words: usize,
    steps_left: usize,
    path: [usize; MAX_DEPTH],
    may_make_up: bool,
    feed: &'a dyn Fn(),
}

/// A type that is being traced, and those around it.
struct Level<'a> {
    request: &'a Request,
    depth: usize,
    outer: Option<&'a Self>,
}

impl Level<'_> {
    fn is_within(&self, request: &Request) -> bool {
        self.request == request || self.outer.is_some_and(|outer| outer.is_within(request))
    }
}

impl Tracer<'_> {
    /// Lists the type at the end of the path, and returns its index.
    #[inline(never)]
    fn add(&mut self, decoder: Decoder, request: &Request, outer: Option<&Level<'_>>) -> usize {
        if !request.kind.is_compound() {
            return request.kind as usize;
        }
        let depth = outer.map_or(0, |outer| outer.depth + 1);
        let steps = request.names.len().saturating_add(request.elements);
        // A struct that is a field of an equal one can only be generic, and its values place the fields after it.
        let is_field = |outer: &Level<'_>| [outer.request.kind, request.kind] == [Kind::Fields; 2];
        let is_recursive = !request.name.is_empty()
            && outer.is_some_and(|outer| !is_field(outer) && outer.is_within(request));
        if is_recursive || depth == MAX_DEPTH || steps >= self.free_words || steps > self.steps_left
        {
            return Kind::Hidden as usize;
        }
        self.free_words -= 1 + steps;
        self.steps_left -= steps;
        let level = Level {
            request,
            depth,
            outer,
        };
        let mut words = Vec::new();
        let label = request.name;
        words.push(Word { bits: 0, label });
        let mut previous = None;
        for step in 0..steps {
            (self.feed)();
            self.path[depth] = step;
            let response = decoder.follow(&self.path[..=depth], self.may_make_up);
            let is_alias = response.identifier.is_some() && response.identifier == previous;
            previous = response.identifier;
            if !is_alias {
                let label = request.names.get(step).copied().unwrap_or_default();
                let bits = Name::of(label).part(self.add(decoder, &response.request, Some(&level)));
                words.push(Word { bits, label });
            }
        }
        words[0].bits = Name::of(label).compound(request.kind, words.len() - 1);
        let is_equal = |listed: &[Word]| listed.iter().zip(&words).all(|(a, b)| a.bits == b.bits);
        if let Some(position) = self.words[HEAD..].windows(words.len()).position(is_equal) {
            self.free_words += 1 + steps;
            return record::index_at(HEAD + position);
        }
        self.words.extend_from_slice(&words);
        record::index_at(self.words.len() - words.len())
    }
}
