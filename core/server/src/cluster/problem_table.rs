//! The table of problems. Each has a *label*, such as `tls_mismatch`, a *fact* that says what is wrong, and a *remedy*. The
//! status, the log, the metrics and the doctor all take them from here.
//!
//! Labels appear in JSON and in metrics. Alerts and scripts depend on them, so a released label never changes. Facts can.
//!
//! A remedy must be safe whatever the other nodes hold. If the right step depends on them, the remedy is `DOCTOR`: run
//! `raftbare-ctl doctor`.
//!
//! A *trouble* is a problem of one node that is identified by its text, and has no variant of its own in [`Problem`]. A
//! [`Kind`] has one [`Row`] for each way in which it arises. The row begins with its source:
//!
//! | Source | The row describes | Its fact |
//! |---|---|---|
//! | `problem(Variant)` | a variant of [`Problem`] | is a sentence, with the variant's fields in braces |
//! | `trouble(PATH)` | a [`Trouble`] of another crate | completes a sentence that begins with "node 3" |
//! | `define(NAME)` | the trouble `NAME`, which the row defines | completes that sentence, too |
//! | `detailed(NAME)` | the troubles made from the row `NAME` at run time | completes that sentence, with details in braces |
//! | `named(NAME)` | a finding that other code, such as the doctor, builds from the row `NAME` | is a sentence, with details in braces |

#[cfg(test)]
mod page;
mod row;
#[cfg(test)]
mod tests;

use raftbare::replica::{Problem, Trouble};
use raftbare_service::control_plane::ControlPlane;
use raftbare_service::engine::{ConsistencyCheck, RollbackWindow};

use crate::Action::{
    Backup, CheckDisk, CheckNetwork, CorrectAllBinaries, CorrectBinary, CorrectSettings,
    FreeDiskSpace, InstallVersion, MountVolume, ReduceLoad, RenewCertificate, Resync, RunDoctor,
    Start, Stop, Wait,
};
use row::{DOCTOR, at_node, at_receiver, here, table};
pub(crate) use row::{Details, Source, Target};

/// One way in which a kind of problem arises.
pub(crate) type Row = row::Row<Kind>;

table! {
    // A node's thread and disk.
    Hung = "hung" {
        define(HUNG) => DOCTOR,
            "hangs: one call has blocked its thread for over 3 s. The cause can be a loop, a lock or I/O in `apply` or in a read, \
             or log output to a full pipe. A restart applies the same command again";
    }
    LongWork = "long_work" {
        define(LONG_WORK) => here(Wait),
            "has served no request for over 3 s, because it works through slow commands, or migrates, replaces or closes \
             its database. A restart repeats that work, and a step of SCHEMA that never ends needs a corrected binary";
    }
    LongCommand = "long_command" {
        detailed(LONG_COMMAND) => DOCTOR, "is still applying command {index}, whose SQL can be interrupted";
    }
    Paused = "paused" {
        trouble(Trouble::PAUSED) => here(Wait),
            "stood still for over 500 ms, as with a stop signal, a debugger, swapping, or a paused virtual machine";
    }
    Starved = "starved" {
        trouble(Trouble::STARVED) => at_node(ReduceLoad), "waited over 500 ms for a processor";
    }
    Busy = "busy" {
        trouble(Trouble::BUSY) => at_node(ReduceLoad), "was busy for over 500 ms in one call of `apply` or of a read";
    }
    TooManyClients = "too_many_clients" {
        define(TOO_MANY_CLIENTS) => at_node(CorrectSettings),
            "has turned a client away in the last minute, because its limit on open files allows no more connections. Unless \
             a client leaks connections, raise that limit with `ulimit -n`, or with LimitNOFILE in a systemd unit";
    }
    TooManySessions = "too_many_sessions" {
        define(TOO_MANY_SESSIONS) => at_node(ReduceLoad),
            "holds over two million sessions in memory. Each retry token and each `Client` has a session for at least two hours, \
             and for a day while a server is down. Bring back or remove a missing server, reuse clients, and request no retry token \
             for a command that is safe to repeat";
    }
    StoreStalled = "store_stalled" {
        problem(StoreStalled) => here(CheckDisk), "the store of this node does not finish a batch";
    }
    StalledDisk = "stalled_disk" {
        trouble(Trouble::STALLED_DISK) => at_node(CheckDisk), "does not finish a write";
    }
    SlowDisk = "slow_disk" {
        trouble(Trouble::SLOW_DISK) => at_node(CheckDisk), "needs over 500 ms for a write";
    }
    StoreMissing = "store_missing" {
        define(STORE_MISSING) => at_node(Backup),
            "has lost its store, or a part of it, while running. So its writes are not durable unless those files are moved back, \
             and its memory can be the last copy";
    }
    NotDurable = "not_durable" {
        trouble(ControlPlane::NOT_DURABLE) => DOCTOR,
            "refuses commands, because too many voters have lost their stores, or the leader has lost its store in a cluster with a \
             witness. Reads, backups and membership changes still work. Do not stop a node, because its memory can be the last copy";
    }

    // Elections, replication and links.
    NoLeader = "no_leader" {
        problem(NoLeader) => DOCTOR, "no leader is known";
        problem(BeingRemoved) => DOCTOR,
            "no leader is known, and this node is being removed. Its vote can be needed until a leader has committed the removal";
        define(NO_LEADER) => DOCTOR, "waits to join until the cluster has a leader";
    }
    MemberSilent = "member_silent" {
        problem(MemberSilent(_)) => DOCTOR, "node {node} does not answer: it is down, blocked or cut off";
    }
    Unreachable = "unreachable" {
        problem(Unreachable { .. }) => at_node(Start),
            "this node cannot connect to node {node}. Its log has the address and the reason";
    }
    RefusedBy = "refused_by" {
        problem(RefusedBy { .. }) => DOCTOR, "node {node} refuses the connections of this node, whose log has the reason";
    }
    LinkLost = "link_lost" {
        problem(LinkLost { .. }) => at_receiver(CheckNetwork), "node {to} receives no messages from node {node}";
    }
    Lagging = "lagging" {
        trouble(Trouble::LAGGING) => at_node(ReduceLoad), "is over 5 s behind the leader";
    }
    CannotCatchUp = "cannot_catch_up" {
        define(OUTRUN) => at_node(ReduceLoad),
            "needs older entries than the leader can keep in memory, so it needs a new copy of the state. If that repeats, its link \
             or its disk cannot keep up with the commands, or the leader lacks free memory";
        define(SLOW_LINK) => at_node(ReduceLoad),
            "cannot catch up, because commands arrive faster than its link carries them";
        define(SLOW_APPLY) => at_node(ReduceLoad),
            "cannot catch up, because commands arrive faster than its disk and its processor apply them";
        define(COPY_OUTDATED) => at_node(Wait),
            "needs another copy of the database, because it did not get the log after the last copy. The node that sent the copy \
             has gone away. If that repeats, reduce the writes";
    }
    MemberRejectsEntries = "member_rejects_entries" {
        problem(MemberTakesNothing(_)) => at_node(CorrectSettings),
            "node {node} rejects log entries. Its limits may be lower than the leader's. But if a disk was rolled back, that node \
             may have the only copy of acknowledged writes: then stop it, and copy its data directory before you start it";
    }
    MemberRejectsSnapshot = "member_rejects_snapshot" {
        problem(MemberRejectsSnapshot(_)) => DOCTOR, "the snapshot of this node arrives at node {node} with a wrong checksum";
    }
    SnapshotDamaged = "snapshot_damaged" {
        problem(SnapshotDamaged) => DOCTOR, "the leader's snapshot arrives with a wrong checksum";
    }
    MemberLostData = "member_lost_data" {
        problem(MemberLostData(_)) => DOCTOR, "node {node} has lost data, so it does not count toward a commit. It still votes in elections";
    }
    LostData = "lost_data" {
        problem(LostData) => DOCTOR, "this node has lost data and is excluded";
    }
    LeaderLacksCommits = "leader_lacks_commits" {
        problem(LeaderLacksCommits) => here(Stop),
            "the leader lacks writes that this node has committed, so this node may have the only copy. This node exits by itself, and \
             refuses to start. Copy its data directory. Then `recover` it, which gives up the writes that only the leader's \
             side has, or replace it, which gives up its own";
    }

    // TLS.
    CertificateExpiring = "certificate_expiring" {
        detailed(CERTIFICATE_EXPIRING) => at_node(RenewCertificate), "needs a renewal of {file}, which is valid only until {date}";
    }
    CertificateInvalid = "certificate_invalid" {
        detailed(CERTIFICATE_INVALID) => at_node(RenewCertificate), "has invalid TLS files: {defect}";
        named(BAD_FILES_AT) => DOCTOR, "{name} has invalid TLS files: {reason}. Its own status and log have the path";
    }
    TlsMismatch = "tls_mismatch" {
        detailed(TLS_MISMATCH) => DOCTOR, "fails the TLS handshake with this node: {reason}";
        named(NO_HANDSHAKE_AT) => DOCTOR, "{asker} fails the TLS handshake with {name}: {reason}";
    }

    // Bootstrap and joining. A node with a peer list has the node ID 0 until it has joined.
    NotBootstrapped = "not_bootstrapped" {
        problem(NotFounded) => DOCTOR, "the cluster does not exist until all first nodes are up for the first time";
        define(PEERS_MISSING) => DOCTOR,
            "has no data, and waits for all listed peers. A peer that does not answer may have the data, and the log of \
             this node names it";
        define(LISTS_DIFFER) => at_node(CorrectSettings),
            "cannot bootstrap a cluster, because the peer lists differ. All nodes need the same list. Its log shows both lists, and \
             the mistake can be in the other node's list";
        define(BOOTSTRAP_FORBIDDEN) => at_node(MountVolume),
            "finds no data at any listed peer, and waits. To create a new cluster, run `raftbare-ctl init` at the first peer in \
             sorted order. Without an admin socket, as on Windows, start all nodes once with `--allow-bootstrap true` instead. \
             If the cluster has existed before, its volumes are missing";
        define(CLAIMED) => at_node(MountVolume),
            "has no data, but an unlisted node of an existing cluster expects a member at its address. It joins only listed peers, \
             and bootstraps no new cluster while the unlisted node runs. Its log has that node's address";
        define(BOOTSTRAPPING) => here(Wait), "waits while the cluster bootstraps";
    }
    NotJoined = "not_joined" {
        problem(NotJoined) => DOCTOR,
            "this node is not a member of a cluster yet. Unless it is joining, it needs `join` with the address of a member";
        define(NO_ADDRESS) => at_node(CorrectSettings),
            "does not know which of the listed peers it is, and waits until one of them is an address of this machine, or \
             `address` is set. Its log has the addresses";
        define(WRONG_PEER) => at_node(CorrectSettings),
            "waits, because a listed address does not lead to the expected peer. Its log has the address and the reason";
        define(JOINING) => here(Wait), "is joining the cluster. If this lasts, its log has the reason";
    }
    TwoClusters = "two_clusters" {
        define(TWO_CLUSTERS) => DOCTOR, "finds two different clusters among its listed peers. Its log has the addresses";
        named(SEPARATE_CLUSTERS) => DOCTOR,
            "these nodes form more than one cluster, as after a restore, a recovery or a start without a volume. Each can have \
             writes that the others lack, and a higher log index does not mean newer data. The doctor cannot know which data you \
             want: query each cluster that serves, and back it up. A restored cluster lacks all writes after its backup. Continue \
             with exactly one cluster, and keep all data directories. If they are meant to be separate, correct their addresses \
             instead";
    }
    DuplicateNode = "duplicate_node" {
        detailed(RUNS_TWICE) => DOCTOR,
            "runs twice, at {first} and at {second}, with copies of one data directory. It can vote twice, and the cluster \
             can lose writes. Either copy can be the newer one";
        named(DUPLICATE_NODE) => DOCTOR,
            "node {other} answers at its own address, and also at {address}, the address of node {node}. If that is a \
             second process with a copy of its data directory, stop it at once: it can vote twice. Otherwise, correct the \
             addresses";
    }
    ListedElsewhere = "listed_elsewhere" {
        define(LISTED_ELSEWHERE) => DOCTOR,
            "is also listed by another cluster, at the same address. Either it has started without its volume, so that its present \
             data directory has the only copy of recent writes, or the other cluster is retired or has a wrong address";
    }
    NeverJoined = "never_joined" {
        define(NEVER_JOINED) => DOCTOR,
            "has `join`, but is the only member of a cluster of its own, as after `restore`. Only one node of a cluster can \
             be restored, and that node needs no `join`";
    }
    NeverAMember = "never_a_member" {
        define(NOT_A_MEMBER) => here(CorrectSettings),
            "is in `first_nodes`, but was never a member of this cluster, as after `restore`. It must use `join` and a new \
             data directory, or be taken out of `first_nodes`";
    }

    // The types of the application.
    StateUnreadable = "state_unreadable" {
        detailed(STATE_UNREADABLE) => here(CorrectAllBinaries),
            "could not read a snapshot of its state, because {reason}. Nothing is lost: it keeps its log, takes no snapshot or \
             backup, and serves until that log is full";
    }
    LogFull = "log_full" {
        detailed(LOG_FULL) => here(CorrectAllBinaries),
            "refuses commands, since its log is full. It could not read a snapshot of its state, because {reason}. Nothing is \
             lost, and reads still work";
    }

    // Upgrades and rollbacks.
    NotUpgraded = "not_upgraded" {
        problem(NotUpgraded { .. }) => at_node(InstallVersion { version: 0 }),
            "version {version} waits for node {node}, which runs an older binary or does not answer. If you are rolling \
             back, ignore this";
    }
    Outdated = "outdated" {
        problem(Outdated { .. }) => here(InstallVersion { version: 0 }),
            "this node votes, but has no state, because its binary is too old";
    }
    CommandUnreadable = "command_unreadable" {
        problem(CommandUnreadable { .. }) => here(CorrectBinary),
            "this node votes, but cannot read command {index}, or write its answer. If you have changed a command's type, as with a \
             new field, undo that, and append a variant such as `AddV2`. An answer cannot have serde's `flatten`. Otherwise its \
             binary is too old: install the binary of the node that has accepted the command";
    }
    RollbackClosing = "rollback_closing" {
        trouble(RollbackWindow::CLOSING) => DOCTOR,
            "has filled half of the log that it keeps for a rollback, and when that log is full, it takes a snapshot that the old \
             binary cannot read. If you want to roll back, do so now";
    }
    RollbackClosed = "rollback_closed" {
        trouble(RollbackWindow::CLOSED) => DOCTOR,
            "has a snapshot that the old binary cannot read, although the new version is not finalized";
    }
    DowngradeFailed = "downgrade_failed" {
        trouble(RollbackWindow::DOWNGRADE_FAILED) => at_node(CorrectBinary),
            "cannot store its state in the old format, because `downgrade` fails or loses data";
    }
    ReplayFailed = "replay_failed" {
        trouble(RollbackWindow::REPLAY_FAILED) => at_node(CorrectBinary),
            "holds the upgrade, because its new binary has failed at a command that another member has applied";
    }

    // Poison commands.
    CommandPanicked = "command_panicked" {
        problem(CommandPanicked { .. }) => DOCTOR, "the state machine has panicked at entry {index}";
    }
    CommandNotSkipped = "command_not_skipped" {
        problem(CommandNotSkipped { .. }) => here(Wait),
            "this node has applied the skipped command {index}, and needs the state of another running member";
    }
    SkipBlocked = "skip_blocked" {
        trouble(ControlPlane::SKIP_BLOCKED) => DOCTOR,
            "cannot rule out that the command which panics was acknowledged, so the cluster does not skip it";
    }
    MemberHalted = "member_halted" {
        problem(MemberStalled { .. }) => DOCTOR, "node {node} applies no commands";
    }

    // The consistency check.
    StatesDiffer = "states_differ" {
        problem(StatesDiffer { .. }) => DOCTOR,
            "node {node} and this node diverged between log indexes {after} and {at}. The cause is a rolled-back or copied disk, \
             or an `apply` that is not deterministic (test it with `check`)";
    }
    Diverged = "diverged" {
        trouble(ConsistencyCheck::DIVERGED) => at_node(Resync),
            "has diverged from the majority of the servers, or has a corrupt database, so its reads and backups can be wrong. But \
             if a disk was rolled back or copied, it may have the only copy of acknowledged writes";
    }
    Quarantined = "quarantined" {
        trouble(ConsistencyCheck::QUARANTINED) => at_node(Resync),
            "is quarantined, because it has diverged: it votes, but does not serve";
    }
    DivergenceUndecided = "divergence_undecided" {
        trouble(ConsistencyCheck::UNDECIDED) => DOCTOR,
            "differs from another member, and no majority shows which state is right. A recently copied state does not count. If \
             backups of the nodes show which one is right, pass that node to `resync --from`";
    }
    KeepsState = "keeps_state" {
        trouble(ConsistencyCheck::KEEPS_STATE) => at_node(CorrectBinary),
            "has panicked at a command that another server has applied, and no majority shows whose state is right. So it \
             keeps its own state, unless `resync --from` names that server. Copy its data directory while it is stopped: if \
             it misses too many writes, the leader's snapshot replaces its state";
    }
    SnapshotWithheld = "snapshot_withheld" {
        trouble(ConsistencyCheck::WITHHOLDS) => DOCTOR,
            "has diverged, so it sends no snapshot to a member that needs one. A server of the majority must take over. Only if all \
             servers of the majority are lost for good, let `resync --from` name this node as its own source";
    }

    // Witnesses.
    WitnessInUse = "witness_in_use" {
        problem(WitnessInUse { .. }) => DOCTOR,
            "witness {node} stands in for a server, or has not heard that the server has caught up. This node must keep running: no \
             other server can be elected with the witness, and new writes may be stored on one server only";
    }
    WitnessAhead = "witness_ahead" {
        problem(WitnessAhead { .. }) => at_node(Start),
            "this node cannot be elected, because it may lack entries that node {node} has committed with the witness";
    }
    WitnessForeign = "witness_foreign" {
        problem(WitnessForeign { .. }) => DOCTOR,
            "another witness answers in place of witness {node}, and may be a voter of another cluster. Either the ID, \
             device or address is wrong, or the servers were restored or have started without their volumes";
    }
    WitnessWaits = "witness_waits" {
        problem(WitnessWaits { .. }) => at_node(CorrectSettings),
            "the witness waits for node {node}, which must run with the same witness";
    }
    WitnessStorageSlow = "witness_storage_slow" {
        define(STORAGE_SLOW) => at_node(CheckDisk), "needs over 300 ms to store a vote, which delays a failover";
    }
    WitnessStorageFailed = "witness_storage_failed" {
        define(STORAGE_FAILED) => at_node(CheckDisk),
            "cannot write to its data directory, so its next vote can fail. The log of this witness has the error";
    }
    WitnessSuperseded = "witness_superseded" {
        define(SUPERSEDED) => DOCTOR,
            "no longer votes for this server. Unless the witness was replaced, its cluster was recovered on another server, \
             and this server may hold the only copy of recent writes";
    }
    WitnessSurplus = "witness_surplus" {
        define(SURPLUS) => DOCTOR,
            "is one witness too many: the servers alone are not a majority, so every write needs a witness and may be stored on one \
             server only";
    }
    WitnessIdUsed = "witness_id_used" {
        define(ID_USED) => here(CorrectSettings),
            "is configured as the witness, but its node ID is used up, so the two servers tolerate no failure. Both servers \
             must give the witness a node ID that was never used";
    }
    RecoveredElsewhere = "recovered_elsewhere" {
        define(RECOVERED_ELSEWHERE) => here(Stop),
            "no longer votes for this server, because its cluster was recovered on another server, which clients must now use. This \
             server may hold the only copy of recent writes";
    }
    RecoveryUnfinished = "recovery_unfinished" {
        define(RECOVERY_UNFINISHED) => DOCTOR,
            "no longer votes, because a `recover` on this server has dismissed it and did not finish";
    }
    ConnectivityCheckFails = "connectivity_check_fails" {
        trouble(ControlPlane::CHECK_FAILS) => at_node(CheckNetwork),
            "leads although its connectivity check fails, and will not step down for the other server if it loses its network. Its \
             cable or its `connectivity_check` is at fault";
    }

    // SQLite.
    FetchingDatabase = "fetching_database" {
        problem(FetchingDatabase { .. }) => here(Wait),
            "this node copies the database of node {node}. Its log shows the progress";
    }
    NeedsCopy = "needs_copy" {
        define(NEEDS_COPY) => at_node(RunDoctor),
            "takes no log entries until it has a copy of the database. Its own status and log show the progress, or what blocks the \
             copy";
    }
    NoRoomForCopy = "no_room_for_copy" {
        define(DONOR_LACKS_ROOM) => at_node(FreeDiskSpace),
            "has given up a copy of its database, because its WAL grew too much for its disk meanwhile. It keeps serving, and \
             the copy is retried. Fewer writes or a faster link help, too";
        define(RECEIVER_LACKS_ROOM) => at_node(FreeDiskSpace),
            "has too little disk space for a copy of the database beside its own file, and for the commands that arrive during \
             that copy. It keeps trying";
    }
    LargeWal = "large_wal" {
        define(WAL_HELD_BY_COPY) => at_node(Wait),
            "has a WAL of over 128 MiB, which grows until a copy or a backup of its database has ended";
        define(WAL_HELD_BY_READ) => at_node(ReduceLoad),
            "has a WAL of over 128 MiB, which grows until a long read has ended. The reader can be another process, or the check \
             of a large table";
    }
    NoDonor = "no_donor" {
        define(NO_DONOR) => DOCTOR,
            "finds no member whose database is new enough to replace its own. Files `state.sqlite*` that were moved aside can be \
             the last copy. To use them, stop the node, swap them with all its current `state.sqlite*` files, and start it again";
    }
    DatabaseCorrupt = "database_corrupt" {
        define(SENT_DAMAGED) => DOCTOR,
            "has sent a damaged database, so this node keeps its own file, which may be the last healthy copy, and tries \
             the other members";
        detailed(CORRUPT_PAGE) => DOCTOR, "has a corrupt page in the table {table} or its indexes";
    }
    TableDiffers = "table_differs" {
        detailed(TABLE_DIFFERS) => DOCTOR,
            "differs from this node in the table {table}. Backups of both nodes show which is wrong";
    }
    SqliteVersionsDiffer = "sqlite_versions_differ" {
        detailed(OTHER_SQLITE) => here(CorrectAllBinaries),
            "runs SQLite {version}, but this node runs {own_version}. Versions can choose other query plans and format \
             numbers differently, so the nodes can diverge";
    }
    Rehearsing = "rehearsing" {
        define(REHEARSING) => here(Wait), "tries the new steps of SCHEMA on a copy of its database, and keeps serving";
    }
    StepHeldBack = "step_held_back" {
        detailed(STEP_HELD_BACK) => here(CorrectAllBinaries),
            "holds back step {step} of SCHEMA, which fails on its rows: {error}. No new step runs until that step is \
             corrected, or commands repair the rows. The cluster stays at step {version}, and works with any binary that has \
             that step";
        detailed(NO_SPACE_FOR_COPY) => here(FreeDiskSpace),
            "holds back the new steps of SCHEMA, which are too slow to rehearse without a copy of its database. Its disk needs \
             {megabytes} MB more for that copy, and also space for what the steps write";
        define(NO_SPACE_TO_REHEARSE) => here(FreeDiskSpace),
            "holds back the new steps of SCHEMA, because it lacks the disk space to rehearse them. It needs space for a copy \
             of its database and for what the steps write, also in SQLite's temporary directory, which SQLITE_TMPDIR sets";
        define(NOT_REHEARSED) => here(CheckDisk),
            "holds back the new steps of SCHEMA, because their rehearsal has ended with an error. Its log has the error";
    }
    StepFailed = "step_failed" {
        detailed(STEP_FAILED) => here(CorrectAllBinaries),
            "has halted at {step}. If no member gets past the step, all nodes need a corrected or empty step. A step cannot \
             be skipped, and the old binary does not help";
    }
    StepDiffers = "step_differs" {
        define(STEP_DIFFERS) => here(CorrectAllBinaries),
            "has a different text for a step of SCHEMA than this node, so no further version is finalized. The log of this \
             node names the step";
    }

    // Only the doctor finds these, by comparing what the nodes say.
    TwoLeaders = "two_leaders" {
        named(TWO_LEADERS) => DOCTOR,
            "node {node} and node {other} both lead in term {term}, so a store was rolled back or copied. Each can have \
             acknowledged writes that the other lacks, and a restart can overwrite or mix them. Stop all servers, and copy their \
             data directories first. Then `recover` one of the two leaders, which gives up the writes that only the other has";
        named(AHEAD_OF_LEADER) => DOCTOR,
            "node {other} has entries of term {term} that its leader, node {node}, never had. Run the doctor once more, \
             because a node that is just catching up can look like this. If the doctor says the same, a store was rolled back or \
             copied. Stop all servers, and copy their data directories first. Then `recover` one of these two nodes, which gives \
             up the writes that only the other has";
    }
    PeerAbsent = "peer_absent" {
        named(PEER_ABSENT) => DOCTOR,
            "{address} is in the peer list, but is not a member and does not answer: {reason}";
    }
    ServerMissing = "server_missing" {
        named(SERVER_MISSING) => DOCTOR,
            "the witness has only one server, so each write is stored on one disk only until a second server joins";
    }
    MemberDisplaced = "member_displaced" {
        named(MEMBER_DISPLACED) => DOCTOR, "node {node} is still a member, but node {other} has taken its place at {address}";
    }
    VolumeMissing = "volume_missing" {
        named(VOLUME_MISSING) => DOCTOR, "node {node} is missing: the node at {address} has an empty data directory";
    }
    WrongPeer = "wrong_peer" {
        named(NOT_THE_MEMBER) => DOCTOR, "{address} does not lead to node {node}: {reason}";
        named(NOT_A_PEER) => DOCTOR, "{address} is not a peer: {reason}";
    }
    Removed = "removed" {
        named(REMOVED) => DOCTOR,
            "node {node} is running, but was removed. After `recover`, its data directory can have writes that the cluster \
             lacks";
    }
    Unknown = "unknown" {
        named(NO_QUORUM) => DOCTOR,
            "too few voters answer. The doctor cannot know whether the others are down, or cut off and still serving, nor \
             which writes they have";
        named(ONLY_COPY_MISSING) => DOCTOR,
            "node {node} has committed with the witness, so it can have the only copy of recent writes. The doctor cannot \
             know whether it is down, or cut off and still serving";
        named(NO_SOUND_SNAPSHOT) => DOCTOR,
            "a quorum needs a member that is behind, and the only reachable server that has the newer writes has diverged. The \
             doctor cannot know whether the missing members have those writes";
        named(NOT_SERVING) => DOCTOR, "{name} does not serve, and the doctor cannot know why. An election may be under way";
        named(NO_STATUS) => DOCTOR, "this node answers, but gives no status: {reason}";
        named(ASK_A_MEMBER) => DOCTOR,
            "the doctor cannot know more from here: node {node} has data, but reports only to members";
        named(NO_DATA) => DOCTOR, "no node that answers has data. The doctor cannot know whether a cluster has existed";
    }

    // A problem that has no row: an application's own trouble, or a label of a newer release.
    Other = "other" {
        named(OTHER) => DOCTOR, "{text}";
    }
}
