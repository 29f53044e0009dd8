//! Describes a store with a record of its types.
//!
//! The types here have written that record, so they must stay as they are. Many are tuples, because a start can trace an element of
//! a tuple only after it has decoded the elements before it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Result, bail};
use raftbare_kit::wait::TIMEOUT;
use raftbare_server::{Context, Service, StateMachine, Stop};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The number types that occur in only one place.
const NUMBERS: [(&str, &str); 7] = [
    ("i8", "behind a number"),
    ("i16", "behind a string"),
    ("i32", "behind newtypes"),
    ("i64", "behind a UUID"),
    ("i128", "in a map"),
    ("u128", "in a named field behind a validated string"),
    ("u16", "in the state"),
];

/// All applied commands.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct History {
    commands: Vec<Command>,
    count: u16,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Command {
    Ping,
    Rate(u64, i8),
    Tag(String, i16),
    Rename(UserId, Name, i32),
    Pay(Uuid, i64),
    Settle(BTreeMap<Email, i128>, Role, f64),
    #[serde(alias = "Add")]
    Register(Email, User, u8),
    Invite {
        sender: Email,
        guest: Contact,
        code: u128,
        role: Role,
    },
    /// The position of the numbers depends on whether `User` is traced.
    Merge((Email, User), u8, u32, f64),
    Batch(Vec<Command>, Option<Role>, [u8; 2], bool, char, u32),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct User {
    id: UserId,
    name: Name,
    role: Role,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Role {
    Admin,
    Guest { days: u8 },
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Contact(Email, User);

#[derive(Debug, Serialize, Deserialize)]
pub struct UserId(u64);

#[derive(Debug, Serialize, Deserialize)]
pub struct Name(String);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Email(String);

impl TryFrom<String> for Email {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_valid = text.contains('@');
        is_valid.then_some(Self(text)).ok_or("an address needs @")
    }
}

/// Has the encoding of `uuid::Uuid`: a byte string, which must have 16 bytes.
#[derive(Debug)]
pub struct Uuid(u128);

impl Serialize for Uuid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.to_be_bytes())
    }
}

impl<'de> Deserialize<'de> for Uuid {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = <&[u8]>::deserialize(deserializer)?;
        let bytes = bytes.try_into().map_err(de::Error::custom)?;
        Ok(Self(u128::from_be_bytes(bytes)))
    }
}

impl StateMachine for History {
    type Command = Command;
    type Answer = u16;

    fn apply(&mut self, command: Command, _: &Context) -> u16 {
        self.commands.push(command);
        self.count += 1;
        self.count
    }
}

async fn start(directory: &Path) -> Result<Service<History>, Stop> {
    let builder = Service::builder(1, directory).timeout(TIMEOUT);
    builder.start().await
}

/// Adds each variant with fields to the store in this directory, and then makes a backup.
pub async fn fill(directory: &Path, backup: &Path) -> Result<()> {
    let email = || Email("sales@example.com".into());
    let user = || User {
        id: UserId(300),
        name: Name("sales".into()),
        role: Role::Guest { days: 30 },
    };
    let service = start(directory).await?;
    for command in [
        Command::Rate(1, -2),
        Command::Tag("thé".into(), -3),
        Command::Rename(UserId(4), Name("support".into()), -5),
        Command::Pay(Uuid(6), -7),
        Command::Settle([(email(), -8)].into(), Role::Admin, 0.5),
        Command::Register(email(), user(), 9),
        Command::Invite {
            sender: email(),
            guest: Contact(email(), user()),
            code: 10,
            role: Role::Admin,
        },
        Command::Merge((email(), user()), 11, 12, 1.5),
        Command::Batch(vec![Command::Ping], None, [13, 14], true, 'é', 15),
    ] {
        service.write(command).await?;
    }
    service.backup(backup).await?;
    Ok(service.shutdown().await?)
}

/// Describes which changed numbers a start refuses, and then the state. Modifies the store.
pub async fn describe(directory: &Path) -> Result<String> {
    let mut text = String::new();
    let file = directory.join("store/types");
    let record = fs::read_to_string(&file)?;
    // Editing the record has the effect of editing the types, and compiles no further server.
    for (number, place) in NUMBERS {
        fs::write(&file, record.replace(&format!("{number:?}"), "\"f32\""))?;
        let Err(stop) = start(directory).await else {
            bail!("a start overlooks a changed number {place}");
        };
        text += &format!("with another number {place}: {:?}\n", stop.kind());
    }
    fs::write(&file, record)?;
    let service = start(directory).await?;
    text += &service.read(|history| format!("{history:?}\n")).await?;
    service.shutdown().await?;

    // The first start can have rewritten the record.
    let service = start(directory).await?;
    let count = service.write(Command::Ping).await?;
    service.shutdown().await?;
    Ok(text + &format!("after a restart, and another write: {count}\n"))
}
