//! The table of the troubles that only servers have. Each has a kind, a remedy and a fact.
//!
//! A fact completes a sentence that begins with "node 3". A remedy must be safe whatever the other nodes hold: if the right
//! step depends on them, it is `RunDoctor`.

use raftbare::replica::Trouble;

use crate::{Action, Remedy};

/// Each row is `NAME: kind, action, fact;`. The action applies to the troubled node, or with `here`, to the node that
/// reports the trouble.
macro_rules! troubles {
    (@remedy $node:ident $action:ident) => { Action::$action.at($node) };
    (@remedy $node:ident $action:ident here) => { Action::$action.here() };
    ($($name:ident: $kind:literal, $action:ident $($here:ident)?, $fact:literal;)*) => {
        $(
            #[doc = concat!("The node ", $fact, ".")]
            #[allow(unreachable_pub, reason = "custom nodes need some of them")]
            pub const $name: Trouble = Trouble::new($fact);
        )*

        /// Returns the kind and the remedy of a trouble of this table.
        pub(super) fn row(trouble: Trouble, node: u64) -> Option<(&'static str, Remedy)> {
            match trouble {
                $($name => Some(($kind, troubles!(@remedy node $action $($here)?))),)*
                _ => None,
            }
        }
    };
}

troubles! {
    // The node's thread and store.
    HUNG: "hung", RunDoctor,
        "hangs: one call has blocked its thread for over 3 s. The cause can be a loop, a lock or I/O in `apply` or in a read, \
         or a log that nobody reads. A restart applies the same command again";
    LONG_WORK: "long_work", Wait,
        "has served no request for over 3 s, because it works through slow commands, or migrates, replaces or closes its \
         database. A restart repeats that work, and a step of SCHEMA that never ends needs a corrected binary";
    STORE_MISSING: "store_missing", Backup,
        "has lost its store while running, so its writes are not durable unless the store is moved back, and its memory can \
         be the last copy";
    MAY_BE_ACKNOWLEDGED: "skip_blocked", RunDoctor,
        "cannot rule out that the command which panics was acknowledged, so the cluster does not skip it";

    // Settings that do not match the cluster.
    LISTED_ELSEWHERE: "listed_elsewhere", RunDoctor,
        "is also listed by another cluster, at the same address. Either its volume is missing, and its present data directory \
         has the only copy of recent writes, or the other cluster is retired or has a wrong address";
    NEVER_JOINED: "never_joined", RunDoctor,
        "has `join`, but is the only member of a cluster of its own, as after `restore`. Only one node of a cluster can be \
         restored, and that node needs no `join`";
    NOT_A_MEMBER: "never_a_member", CorrectSettings here,
        "is in `first_nodes`, but was never a member of this cluster, as after `restore`. It must use `join` and a new data \
         directory, or be taken out of `first_nodes`";

    // A node with a peer list. Its node ID is 0 until it has one.
    NO_ADDRESS: "not_joined", CorrectSettings,
        "does not know which of the listed peers it is, and waits until a name resolves to this machine, or `address` is set. \
         Its log has the names";
    PEERS_MISSING: "not_bootstrapped", RunDoctor,
        "has no data, and waits for all listed peers, because a peer that does not answer may have the data. Its log names \
         the missing peers";
    WRONG_PEER: "not_joined", CorrectSettings,
        "waits, because a listed address does not lead to the expected peer. Its log has the address and the reason";
    LISTS_DIFFER: "not_bootstrapped", CorrectSettings,
        "cannot bootstrap a cluster, because the peer lists differ. All nodes need the same list, and its log shows both lists";
    BOOTSTRAP_FORBIDDEN: "not_bootstrapped", MountVolume,
        "finds no data at any listed peer, and not all nodes allow a bootstrap. Only the first start of a new cluster needs \
         `--allow-bootstrap true`, or `allow_bootstrap(true)`, on all nodes";
    CLAIMED: "not_bootstrapped", MountVolume,
        "has no data, but an unlisted node of an existing cluster expects a member at its address. It joins only listed \
         peers, and bootstraps no new cluster while that node runs. The log has its address";
    BOOTSTRAPPING: "not_bootstrapped", Wait, "waits while the cluster bootstraps";
    NO_LEADER: "no_leader", RunDoctor, "cannot join, because the cluster has no leader";
    TWO_CLUSTERS: "two_clusters", RunDoctor,
        "finds two different clusters among its listed peers. Its log has the addresses";
    JOINING: "not_joined", Wait, "is joining the cluster. If this lasts, its log has the reason";

    // Witnesses.
    STORAGE_SLOW: "witness_storage_slow", CheckDisk, "needs over 300 ms to store a vote, which delays a failover";
    STORAGE_FAILED: "witness_storage_failed", CheckDisk,
        "cannot write to its data directory, so its next vote can fail. The log of this witness has the error";
    RECOVERED_ELSEWHERE: "recovered_elsewhere", Stop here,
        "no longer votes for this server, because its cluster was recovered on another server, where the clients now belong. \
         This server may hold the only copy of recent writes";
    RECOVERY_UNFINISHED: "recovery_unfinished", RunDoctor,
        "no longer votes, because a `recover` on this server has dismissed it and did not finish";
    SUPERSEDED: "witness_superseded", RunDoctor,
        "no longer votes for this server. Unless the witness was replaced, its cluster was recovered on another server, and \
         this server may hold the only copy of recent writes";
    SURPLUS: "witness_surplus", RunDoctor,
        "is one witness too many: the servers alone are no majority, so every write needs a witness and can lack a copy";
    CHECK_FAILS: "connectivity_check_fails", CheckNetwork,
        "leads although its connectivity check fails, and will not give way if it loses its network. Its cable or its \
         `connectivity_check` is at fault";
    ID_USED: "witness_id_used", CorrectSettings here,
        "is configured as the witness, but its node ID is used up, so the two servers tolerate no failure. Both servers must \
         give the witness a node ID that was never used";

    // SQLite.
    NO_DONOR: "no_donor", RunDoctor,
        "finds no member whose database is new enough to replace its own. Files `state.sqlite*` that were moved aside can be \
         the last copy. To use them, stop the node, exchange all its `state.sqlite*` files for them, and start it again";
    SENT_DAMAGED: "database_corrupt", RunDoctor,
        "has sent a damaged database, so this node keeps its own file, which may be the last healthy copy, and tries the \
         other members";
    CASCADES: "step_held_back", CorrectAllBinaries,
        "has a new step in SCHEMA whose DROP TABLE would change or orphan rows, so its version is not finalized. That step \
         must begin with `PRAGMA foreign_keys=OFF;`. Its log names the step, the tables and an alternative";
    STEP_DIFFERS: "step_differs", CorrectAllBinaries,
        "has a different text for a step of SCHEMA than this node, so no further version is finalized. The log of this node \
         names the step";
    NO_HASHES: "steps_not_compared", CorrectAllBinaries,
        "cannot compare the steps of SCHEMA, so the new version is not finalized until it runs raftbare 0.1.5 or newer";

    // `named_trouble` replaces these facts with more specific ones.
    LONG_COMMAND: "long_command", RunDoctor, "is still applying a command";
    STEP_HELD_BACK: "step_held_back", CorrectAllBinaries, "holds back a step of SCHEMA";
    STEP_FAILED: "step_failed", CorrectAllBinaries, "has halted at a step of SCHEMA";
    CORRUPT_PAGE: "database_corrupt", RunDoctor, "has a corrupt page";
    TABLE_DIFFERS: "table_differs", RunDoctor, "differs from this node in a table";
    OTHER_SQLITE: "sqlite_versions_differ", CorrectAllBinaries, "runs another version of SQLite";
}
