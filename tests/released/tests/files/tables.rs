//! The released files that the tests open, by kind.

/// Stores of the key-value server, each with its node ID.
pub(crate) const SERVERS: &[(&str, u64)] = &[
    ("0.1.0/server/alone-killed", 1),
    ("0.1.0/server/alone-stopped", 1),
    ("0.1.0/server/joined-and-stopped", 4),
    ("0.1.0/server/leader-killed", 1),
    ("0.1.0/server/member-stopped", 3),
    ("0.1.1/server/alone-killed", 1),
    ("0.1.1/server/alone-stopped", 1),
    ("0.1.1/server/joined-and-stopped", 4),
    ("0.1.1/server/leader-killed", 1),
    ("0.1.1/server/member-stopped", 3),
    ("0.1.2/server/alone-killed", 1),
    ("0.1.2/server/alone-stopped", 1),
    ("0.1.2/server/joined-and-stopped", 4),
    ("0.1.2/server/leader-killed", 1),
    ("0.1.2/server/many-clients", 1),
    ("0.1.2/server/member-stopped", 3),
];

/// Stores of the key-value server since it runs on `raftbare-server`.
pub(crate) const NEW_SERVERS: &[(&str, u64)] = &[
    ("0.1.4/server/alone-killed", 1),
    ("0.1.4/server/alone-stopped", 1),
    ("0.1.4/server/joined-and-stopped", 4),
    ("0.1.4/server/leader-killed", 1),
    ("0.1.4/server/member-stopped", 3),
];

/// The data directories of stopped clusters.
pub(crate) const CLUSTERS: &[&str] = &[
    "0.1.3/clusters/key-value",
    "0.1.4/clusters/sqlite-apart",
    "0.1.12/old-format/added",
    "0.1.12/old-format/log-diverged",
    "0.1.12/old-format/log-lagging",
    "0.1.12/old-format/never-together",
    "0.1.12/old-format/redb-alone",
    "0.1.12/old-format/redb-diverged",
    "0.1.12/old-format/redb-lagging",
    "0.1.12/old-format/redb-receiving",
    "0.1.12/old-format/uncommitted-members",
    "0.1.13/init/only-voter",
    "0.1.13/init/two-voters",
    "0.1.13/key-value/last-copy",
    "0.1.13/key-value/many-sessions",
    "0.1.13/key-value/recovered",
    "0.1.13/key-value/removed-member",
    "0.1.13/key-value/watched",
    "0.1.13/key-value/witness",
];

/// The stores of three npm members, whose logs have commands that an exception has rejected.
pub(crate) const NPM_EXCEPTIONS: &[&str] = &[
    "0.1.13/npm/exceptions",
    "0.1.13/npm/exceptions-reject-on-error",
];

/// Frames of handshakes.
pub(crate) const HANDSHAKES: &[&str] = &[
    "0.1.3/handshakes/key-value.request",
    "0.1.3/handshakes/key-value.response",
    "0.1.4/handshakes/client.request",
    "0.1.4/handshakes/node.request",
    "0.1.4/handshakes/node.response",
    "0.1.4/handshakes/witness.request",
];

/// Stores of `raftbare-server`.
pub(crate) const SERVICES: &[&str] = &[
    "0.1.1/service/alone",
    "0.1.4/service/alone",
    VERSIONED,
    DATED,
    SEGMENTS,
];
pub(crate) const DATED: &str = "0.1.5/service/dated";
pub(crate) const SEGMENTS: &str = "0.1.5/service/segments";
pub(crate) const VERSIONED: &str = "0.1.4/service/versioned";

/// Data directories of services with a state in SQLite, each with the file to restore from and the other files.
pub(crate) const DATABASES: &[(&str, &[&str])] = &[
    ("0.1.4/sqlite/killed", &["backup", "sqlite", "sqlite-wal"]),
    ("0.1.4/sqlite/sealed", &["sqlite"]),
    ("0.1.5/sqlite/imported", &["sqlite"]),
    ("0.1.5/sqlite/killed", &["backup", "sqlite", "sqlite-wal"]),
    (MIGRATED, &["backup", "sqlite", "sqlite-wal"]),
    ("0.1.5/sqlite/sealed", &["sqlite"]),
    ("0.1.13/sqlite/killed", &["backup", "sqlite", "sqlite-wal"]),
];
pub(crate) const MIGRATED: &str = "0.1.5/sqlite/migrated";

/// The bytes that a donor has sent to a new member, and the donor's data directory.
pub(crate) const TRANSFER: &str = "0.1.6/transfer/with-log";

/// The store of a `Replica` after `compact_log`.
pub(crate) const MARKER: &str = "0.1.7/replica/marker";

/// The stores of a `Replica` with a vote for itself in term 0, and with a vote for `SEAL`.
pub(crate) const FIRST_START: &str = "0.1.13/votes/first-start";
pub(crate) const SEALED_REPLICA: &str = "0.1.13/votes/sealed";

/// A store with the file `replay-check-1`.
pub(crate) const REPLAY_CHECK: &str = "0.1.13/replay-check/stock";

/// A flash image whose commit mark has the store's addresses, the variants, two image IDs and the sum of the state.
pub(crate) const METADATA: &str = "0.1.13/metadata/stock";

/// Flash images of board 1 of three, which has committed a write of 10.
pub(crate) const NO_CLUSTER_ID: &str = "0.1.13/survivors/no-cluster-id";
pub(crate) const SEALED_BOARD: &str = "0.1.13/survivors/sealed";

/// A store with the file `commands`, and requests with its tokens.
pub(crate) const TOKENS: &str = "0.1.7/json-api/tokens";

/// The flash images of three boards, of which one is a replacement.
pub(crate) const REPLACED: &str = "0.1.7/replaced/boards";

/// The flash images of three boards amid a replacement, and an announcement of damage.
pub(crate) const DEGRADED: &str = "0.1.8/degraded/boards";

/// A flash image whose snapshot is longer than its layout plans.
pub(crate) const SMALL_STORE: &str = "0.1.8/small-store/full";

/// A board has added 1 ten times with its store at sector 4, and ten times with its store at sector 3.
pub(crate) const MOVED_STORE: &str = "0.1.12/moved-store/sum";

/// Stores with the files `types` and `panicked-0`. Since 0.1.9, `types` has placeholders for the elements after a validated string.
pub(crate) const TYPES: &[&str] = &["0.1.8/types/history", "0.1.9/types/history"];

/// The stores of three servers.
pub(crate) const PEERS: &str = "0.1.5/servers/peers";
pub(crate) const DIVERGED: &str = "0.1.5/servers/diverged";
pub(crate) const COPIED: &str = "0.1.5/servers/copied";
pub(crate) const REMOVED: &str = "0.1.5/servers/removed";
pub(crate) const LAST_COPY: &str = "0.1.11/servers/last-copy";

/// The data directories of two servers and a witness, which has let server 1 commit alone.
pub(crate) const GRANTED: &str = "0.1.4/witness/granted";
/// Data directories of witnesses that have left their cluster.
pub(crate) const DISMISSED: &[&str] = &["0.1.4/witness/dismissed", "0.1.5/witness/dismissed"];

/// Flash images of applications on boards.
pub(crate) const APPLICATIONS: &[&str] = &[
    "0.1.2/applications/plain",
    "0.1.2/applications/snapshot",
    "0.1.4/applications/plain",
    "0.1.4/applications/snapshot",
];

/// Flash images of witnesses.
pub(crate) const WITNESS_BOARDS: &[&str] = &[
    "0.1.4/witness-board/dismissed",
    "0.1.4/witness-board/granted",
    "0.1.4/witness-board/moved",
    "0.1.4/witness-board/moved-release",
];

/// Flash images of the firmware, each with its node ID and its word size in bytes.
pub(crate) const BOARDS: &[(&str, u64, u8)] = &[
    ("0.1.0/boards/nrf-overwritten", 1, 4),
    ("0.1.0/boards/nrf-plain", 1, 4),
    ("0.1.0/boards/nrf-received-snapshot", 3, 4),
    ("0.1.0/boards/nrf-snapshot", 1, 4),
    ("0.1.0/boards/nrf-torn-erase", 1, 4),
    ("0.1.0/boards/nrf-torn-write", 1, 4),
    ("0.1.0/boards/pico-overwritten", 1, 1),
    ("0.1.0/boards/pico-plain", 1, 1),
    ("0.1.0/boards/pico-received-snapshot", 3, 1),
    ("0.1.0/boards/pico-snapshot", 1, 1),
    ("0.1.0/boards/pico-torn-erase", 1, 1),
    ("0.1.0/boards/pico-torn-write", 1, 1),
    ("0.1.4/boards/nrf-overwritten", 1, 4),
    ("0.1.4/boards/nrf-plain", 1, 4),
    ("0.1.4/boards/nrf-received-snapshot", 3, 4),
    ("0.1.4/boards/nrf-snapshot", 1, 4),
    ("0.1.4/boards/nrf-torn-erase", 1, 4),
    ("0.1.4/boards/nrf-torn-write", 1, 4),
    ("0.1.4/boards/pico-overwritten", 1, 1),
    ("0.1.4/boards/pico-plain", 1, 1),
    ("0.1.4/boards/pico-received-snapshot", 3, 1),
    ("0.1.4/boards/pico-snapshot", 1, 1),
    ("0.1.4/boards/pico-torn-erase", 1, 1),
    ("0.1.4/boards/pico-torn-write", 1, 1),
];

pub(crate) const SCENARIOS: &[&str] = &[
    "0.1.0/scenarios/every-verb",
    "0.1.0/scenarios/page",
    "0.1.4/scenarios/every-verb",
    "0.1.7/scenarios/campaign-delay",
    "0.1.13/scenarios/client",
];

pub(crate) const RECORDINGS: &[&str] = &[
    "0.1.0/recordings/every-verb",
    "0.1.0/recordings/page",
    "0.1.0/recordings/server",
    "0.1.0/recordings/wires",
    "0.1.4/recordings/every-verb",
    "0.1.4/recordings/server",
    "0.1.7/recordings/campaign-delay",
    "0.1.13/recordings/client",
];
