//! Properties of the elections that could follow a state. They look one term beyond the bounds of a search.
//!
//! Every search of correct nodes and disks checks "A server can be elected": if all nodes restarted now, and any minority stayed
//! down, the others would vote for a server that would campaign. Each known case in which that is false is an
//! [`Exception`]. Searches with a [witness](crate::witness) check two more properties here.

use raftbare::LogPosition;
use raftbare_sim::checker::Verdict;

use crate::bounds::Bounds;
use crate::exception::Exception;
use crate::properties::violation;

mod elector;
mod outage;

pub(crate) use elector::Elector;
use outage::Outage;

/// Checks the properties that apply within these bounds. `committed` is the newest committed entry.
pub(crate) fn check(bounds: &Bounds, members: &[&Elector], committed: LogPosition) -> Verdict {
    if bounds.has_witness {
        guards_commits(members, committed)?;
    }
    if bounds.checks_takeover() {
        allows_takeover(members)?;
    }
    // A deliberate bug tests a safety property, so a blocked election must not end its search first.
    if !bounds.has_flaw() {
        each_majority_can_elect(bounds, members, committed)?;
    }
    Ok(())
}

/// §5.4.1: checks that no server can win without the newest committed entry.
fn guards_commits(members: &[&Elector], committed: LogPosition) -> Verdict {
    for server in members {
        if !server.stores(committed) && server.can_win(members) {
            let id = server.id;
            let detail = format!("a majority would vote for {id}, which lacks {committed}");
            return violation("No vote without the commits", detail);
        }
    }
    Ok(())
}

fn each_majority_can_elect(
    bounds: &Bounds,
    members: &[&Elector],
    committed: LogPosition,
) -> Verdict {
    for outage in Outage::all(members).filter(|it| it.leaves_majority(committed)) {
        let excuses = |it| bounds.allows(it) && outage.meets(it);
        if !outage.can_elect() && !Exception::ALL.into_iter().any(excuses) {
            let outage = outage.describe();
            let detail = format!("{outage}, no server that campaigns would get a majority");
            return violation("A server can be elected", detail);
        }
    }
    Ok(())
}

/// Checks that the witness of two servers would vote for one, and for both unless a server was late.
fn allows_takeover(members: &[&Elector]) -> Verdict {
    let (servers, witness) = (&members[..2], members[2]);
    let refused: Vec<_> = servers
        .iter()
        .filter(|it| !witness.would_vote_for(it))
        .collect();
    let position = witness.log.last_position();
    match refused[..] {
        [_, _] => violation(
            "A server can be elected",
            format!("the witness has {position}, and refuses both servers"),
        ),
        [server] if servers.iter().all(|it| it.excused < position) => {
            let (id, end) = (server.id, server.log.last_position());
            let detail = format!("{id} has kept up and has {end}, but the witness has {position}");
            violation("The other server can take over", detail)
        }
        _ => Ok(()),
    }
}
