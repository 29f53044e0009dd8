//! [`Row`]: an entry of the table of problems, and the macro that builds that table.

use std::fmt::{Display, Write as _};

use raftbare::replica::{Problem, Trouble};

use crate::Action;

/// One way in which a problem of the kind `K` arises, with its fact and its remedy.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Row<K> {
    pub(crate) kind: K,
    pub(crate) source: Source,
    pub(crate) advice: Advice,
    /// What is wrong, with the names of details in braces.
    pub(crate) fact: &'static str,
}

/// What a row describes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Source {
    /// The problems for which this function returns `true`.
    Problem(fn(&Problem) -> bool),
    /// A [`Problem::Troubled`] with this trouble.
    Trouble(Trouble),
    /// A [`Problem::Troubled`] whose trouble was made from this row at run time.
    Detailed,
    /// No problem leads to this row. Code uses it by its name.
    Named,
}

/// A remedy without the node IDs and the version of a specific problem.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Advice {
    pub(crate) action: Action,
    pub(crate) target: Target,
}

/// The node to act on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    /// The node that reports the problem. Actions that concern no single node have this target, too.
    Reporter,
    /// The node that the problem names.
    Node,
    /// The receiving end of a link.
    Receiver,
}

/// The values for the names in a fact.
pub(crate) type Details<'a> = [(&'a str, &'a dyn Display)];

pub(super) const DOCTOR: Advice = here(Action::RunDoctor);

pub(super) const fn here(action: Action) -> Advice {
    let target = Target::Reporter;
    Advice { action, target }
}

pub(super) const fn at_node(action: Action) -> Advice {
    let target = Target::Node;
    Advice { action, target }
}

pub(super) const fn at_receiver(action: Action) -> Advice {
    let target = Target::Receiver;
    Advice { action, target }
}

impl<K> Row<K> {
    /// Returns the fact with these details. Braces within a detail, as in a table's name, stay as they are.
    pub(crate) fn fact_with(&self, details: &Details<'_>) -> String {
        let mut text = String::new();
        let mut rest = self.fact;
        while let Some((before, placeholder)) = rest.split_once('{')
            && let Some((name, after)) = placeholder.split_once('}')
        {
            text.push_str(before);
            let detail = details.iter().find(|(key, _)| *key == name);
            debug_assert!(detail.is_some(), "no detail {name} for: {}", self.fact);
            if let Some((_, value)) = detail {
                let _ = write!(text, "{value}");
            }
            rest = after;
        }
        text + rest
    }
}

/// Defines `Kind`, `ROWS`, and the constants that rows name. The parent module explains the syntax.
macro_rules! table {
    ($($kind:ident = $label:literal { $($form:ident $source:tt => $advice:expr, $fact:literal;)+ })+) => {
        /// The kind of a problem. Each has one label.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Kind {
            $($kind,)+
        }

        impl Kind {
            pub(crate) fn label(self) -> &'static str {
                match self {
                    $(Self::$kind => $label,)+
                }
            }

            /// Returns [`Other`](Self::Other) for a label of a newer release.
            pub(crate) fn of_label(label: &str) -> Self {
                match label {
                    $($label => Self::$kind,)+
                    _ => Self::Other,
                }
            }
        }

        $($(table!(@constant $form $source, $kind, $advice, $fact);)+)+

        pub(crate) const ROWS: &[Row] = &[$($(table!(@row $form $source, $kind, $advice, $fact),)+)+];
    };

    (@constant define($name:ident), $kind:ident, $advice:expr, $fact:literal) => {
        #[doc = concat!("The node ", $fact, ".")]
        pub(crate) const $name: Trouble = Trouble::new($fact);
    };
    (@constant detailed($name:ident), $($row:tt)+) => {
        pub(crate) const $name: &Row = &table!(@new Source::Detailed, $($row)+);
    };
    (@constant named($name:ident), $($row:tt)+) => {
        pub(crate) const $name: &Row = &table!(@new Source::Named, $($row)+);
    };
    (@constant $($defined_elsewhere:tt)+) => {};

    (@row problem($($variant:tt)+), $($row:tt)+) => {
        table!(@new Source::Problem(|problem| matches!(problem, Problem::$($variant)+)), $($row)+)
    };
    (@row trouble($trouble:path), $($row:tt)+) => { table!(@new Source::Trouble($trouble), $($row)+) };
    (@row define($name:ident), $($row:tt)+) => { table!(@new Source::Trouble($name), $($row)+) };
    (@row $detailed_or_named:ident($name:ident), $($row:tt)+) => { *$name };

    (@new $source:expr, $kind:ident, $advice:expr, $fact:literal) => {
        Row { kind: Kind::$kind, source: $source, advice: $advice, fact: $fact }
    };
}

pub(super) use table;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_detail_is_not_searched_for_further_names() {
        let row = Row {
            kind: (),
            source: Source::Named,
            advice: DOCTOR,
            fact: "{table} of node {node} is bad",
        };
        let fact = row.fact_with(&[("node", &3), ("table", &"{node}")]);
        assert_eq!(fact, "{node} of node 3 is bad");
    }
}
