//! A shop, whose editions are modules that shadow some items of the first edition.

use std::collections::BTreeMap;

use raftbare_server::{Context, StateMachine, decode};
use serde::{Deserialize, Serialize};

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, Serialize, Deserialize)] $item)* };
}

types! {
    pub(crate) enum Role { Admin, Member }
    pub(crate) struct User<R> { name: String, email: String, role: R }
    pub(crate) struct Payment { from: u8, to: u8 }
    #[derive(Default)]
    pub(crate) struct Totals { commands: u32, payments: u32 }
}
type Money = u32;
const VERSION: u32 = 0;
const CHECKS_EMAIL: bool = false;

macro_rules! edition {
    ($name:ident { $($edit:item)* }) => { edition!($name, Delete => remove, payments { $($edit)* }); };
    ($name:ident, $last:ident => $effect:ident, $counter:ident { $($edit:item)* }) => {
        pub(super) mod $name {
            use super::*;
            $($edit)*

            types! {
                pub(crate) enum Command { Add(u8, User<Role>), Pay { payment: Payment, amount: Money }, $last(u8) }
                #[derive(Default)]
                pub(crate) struct Shop { users: BTreeMap<u8, User<Role>>, paid: Vec<(u8, u8, Money)>, totals: Totals }
            }

            impl StateMachine for Shop {
                type Command = Command;
                type Answer = ();
                const VERSION: u32 = VERSION;

                fn apply(&mut self, command: Command, _: &Context) {
                    self.totals.commands += 1;
                    match command {
                        Command::Add(_, user) if CHECKS_EMAIL && !user.email.contains('@') => {}
                        Command::Add(id, user) => _ = self.users.insert(id, user),
                        Command::Pay { payment, amount } => {
                            self.paid.push((payment.from, payment.to, amount));
                            self.totals.$counter += 1;
                        }
                        Command::$last(id) => _ = self.users.$effect(&id),
                    }
                }

                fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
                    let (users, paid, old): (_, _, super::Totals) = decode(state)?;
                    let mut totals = Totals::default();
                    totals.commands += old.commands;
                    totals.$counter += old.payments;
                    Some(Self { users, paid, totals })
                }
            }
        }
    };
}

edition! { first {} }
edition! { inserted_role { types! { pub(crate) enum Role { Guest, Admin, Member } } } }
edition! { sorted_user { types! { pub(crate) struct User<R> { email: String, name: String, role: R } } } }
edition! { signed { type Money = i32; } }
edition! { swapped_payment { types! { pub(crate) struct Payment { to: u8, from: u8 } } } }
edition! { fixed_apply { const CHECKS_EMAIL: bool = true; } }
edition! { replaced_command, View => get, payments {} }
edition! { harmless, Remove => remove, payments {
    type Money = u64;
    types! { pub(crate) enum Role { Admin, Member, Guest } }
} }
edition! { reused_names {
    types! {
        pub(crate) enum Role { #[serde(rename = "Owner")] Admin, Member, #[serde(rename = "Admin")] Assistant }
        pub(crate) struct Payment { #[serde(rename = "to")] from: u8, #[serde(rename = "recipient")] to: u8 }
    }
} }
edition! { swapped_totals { types! { #[derive(Default)] pub(crate) struct Totals { payments: u32, commands: u32 } } } }
edition! { inserted_total {
    types! { #[derive(Default)] pub(crate) struct Totals { commands: u32, visits: u32, payments: u32 } }
} }
edition! { appended_total {
    types! { #[derive(Default)] pub(crate) struct Totals { commands: u32, payments: u32, visits: u32 } }
} }
edition! { upgraded {
    types! { #[derive(Default)] pub(crate) struct Totals { payments: u32, commands: u32 } }
    const VERSION: u32 = 1;
} }

pub(super) fn commands() -> Vec<first::Command> {
    use first::Command::{Add, Delete, Pay};
    let user = |name: &str, email: &str, role| User {
        name: name.into(),
        email: email.into(),
        role,
    };
    vec![
        Add(1, user("one", "one@example.com", Role::Admin)),
        Add(2, user("two", "invalid", Role::Member)),
        Add(3, user("three", "three@example.com", Role::Member)),
        Pay {
            payment: Payment { from: 1, to: 2 },
            amount: 75,
        },
        Delete(3),
    ]
}
