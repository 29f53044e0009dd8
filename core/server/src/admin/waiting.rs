//! The admin socket of a node that has no store yet. It says why the node waits and what it finds at its peers, and takes `init`.

use std::convert::Infallible;
use std::io;
use std::path::Path;

use tokio::io::AsyncReadExt as _;
use tokio::sync::watch;

use super::observe::Observer;
use super::protocol::{self, MemberReport, NodeInfo, NodeReport, Reply, Request, State};
use super::socket;
use crate::Status;
use crate::cluster::certificates::{OwnFiles, log_own};
use crate::doctor::{Answer, Observation, View};
use crate::net::stream::Stream;
use crate::net::surveyor::Surveyor;
use crate::util::tasks::task;

/// Serves the socket until the future is dropped. `address` is empty if the node does not know it.
pub(crate) async fn serve(
    data_dir: &Path,
    surveyor: Surveyor,
    address: &str,
    status: watch::Receiver<Status>,
) -> Infallible {
    let (path, address) = (data_dir.join(socket::NAME), address.to_owned());
    let log_files = log_own(surveyor.tls.clone(), address.clone());
    // This node holds no lock, so it must leave the socket of another process alone.
    if data_dir.is_dir() && socket::connect(&path).await.is_err() {
        let serve = move |stream| {
            let answered = answer(
                stream,
                surveyor.clone(),
                address.clone(),
                status.borrow().clone(),
            );
            task(async { drop(answered.await) })
        };
        tokio::join!(socket::serve(&path, serve), log_files).1
    } else {
        log_files.await
    }
}

async fn answer(
    mut stream: Stream,
    surveyor: Surveyor,
    address: String,
    mut status: Status,
) -> io::Result<()> {
    let Surveyor {
        service,
        peers,
        tls,
        init,
    } = surveyor;
    let request = protocol::accept(
        &mut stream,
        NodeInfo {
            id: 0,
            service: service.into(),
        },
    )
    .await?;
    if matches!(request, Request::Init) && !address.is_empty() {
        if let Some(first) = peers.first().filter(|first| **first != address) {
            return protocol::send(&mut stream, &Reply::Ok(first)).await;
        }
        let _permission = init.subscribe();
        return stream.read_u8().await.map(drop);
    }
    if let Some(tls) = &tls {
        let files = OwnFiles::check(tls, &address).await;
        status.problems.extend(files.problems(0));
    }
    if let Request::Observe = request {
        let answer = Answer::Server(View {
            serves: Some(false),
            problems: status.findings(),
            ..View::default()
        });
        let observer = Observer {
            service,
            own: None,
            tls,
        };
        let all = observer
            .observe(Observation { address, answer }, peers.into_iter().collect())
            .await;
        return protocol::send(&mut stream, &Reply::Ok(all)).await;
    }
    if let Request::Cluster = request {
        let node = NodeReport {
            state: State::NotServing,
            error: None,
            status: serde_json::to_value(status).ok(),
        };
        let members = [MemberReport::unlisted(0, address, node)];
        return protocol::send(&mut stream, &Reply::Ok(members)).await;
    }
    let problems = String::from_iter(status.findings().iter().map(|it| format!("\n{it}")));
    let reason = format!("this node is not a member yet: run the command at a member{problems}");
    protocol::refuse(&mut stream, reason).await
}
