//! Starts the node and the application, and stops them in the reverse order.

use std::sync::Arc;
use std::time::Duration;

use raftbare_service::StateMachine;
use tokio::runtime::{self, Handle};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::ctl::check_no_runtime;
use crate::util::signals::{StopSignals, ignore_hangup};
use crate::{Builder, Service, Stop, StopKind};

/// How long the application may finish its requests.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit for the whole shutdown. Kubernetes kills a pod after 30 seconds.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// The error with which an application ends its process.
pub type ApplicationError = Box<dyn std::error::Error + Send + Sync>;

/// The application's task, until it has ended.
type Application = JoinSet<Result<(), ApplicationError>>;

/// Lets an application finish its requests before its node shuts down.
#[derive(Debug, Clone)]
pub struct Shutdown(watch::Sender<Phase>);

#[derive(Debug, Default)]
struct Phase {
    is_requested: bool,
    /// Whether the application has ever asked to be told.
    is_awaited: bool,
}

impl Shutdown {
    /// Returns a future that completes at SIGTERM or Ctrl-C.
    ///
    /// If you have called this, the node keeps serving after the signal until your application returns, for up to ten
    /// seconds. Otherwise, the signal cancels your application at once.
    pub fn requested(&self) -> impl Future<Output = ()> + Send + use<> {
        self.0.send_modify(|it| it.is_awaited = true);
        let mut phase = self.0.subscribe();
        async move { drop(phase.wait_for(|it| it.is_requested).await) }
    }
}

pub(super) fn run<M, F>(
    builder: Builder<M>,
    application: impl FnOnce(Arc<Service<M>>, Shutdown) -> F + Send + 'static,
) -> Result<(), Stop>
where
    M: StateMachine + Send,
    F: Future<Output = Result<(), ApplicationError>> + Send + 'static,
{
    check_no_runtime()?;
    // With two runtimes, signals work even if the application blocks all of its threads.
    let [own, workers] = [
        runtime::Builder::new_current_thread(),
        runtime::Builder::new_multi_thread(),
    ]
    .map(|mut builder| {
        builder
            .enable_all()
            .build()
            .map_err(|error| Stop::cannot_start("a runtime", error))
    });
    let (own, workers) = (own?, workers?);
    let result = own.block_on(supervise(builder, application, workers.handle()));
    // Blocked threads must not delay the exit.
    workers.shutdown_background();
    own.shutdown_background();
    result
}

async fn supervise<M, F>(
    builder: Builder<M>,
    start_application: impl FnOnce(Arc<Service<M>>, Shutdown) -> F + Send + 'static,
    workers: &Handle,
) -> Result<(), Stop>
where
    M: StateMachine + Send,
    F: Future<Output = Result<(), ApplicationError>> + Send + 'static,
{
    let signals = ignore_hangup().and_then(|()| StopSignals::new());
    let mut signals = signals.map_err(|it| Stop::cannot_start("the signal handlers", it))?;
    let service = tokio::select! {
        service = builder.start() => Arc::new(service?),
        () = signals.next() => {
            info!("shut down during the start");
            return Ok(());
        }
    };
    let (shutdown, mut application) = (Shutdown(watch::Sender::default()), Application::new());
    let (its_service, its_shutdown) = (service.clone(), shutdown.clone());
    application.spawn_on(
        async { start_application(its_service, its_shutdown).await },
        workers,
    );
    let ran = tokio::select! {
        Err(stop) = join(&mut application) => Err(stop),
        // `shutdown` returns the reason.
        _ = service.stopped() => return service.shutdown().await,
        () = signals.next() => Ok(()),
    };
    service.monitor().begin_drain();
    info!("shutting down");
    let stop = async {
        let drained = drain(application, &shutdown).await;
        // A failure of the node comes first, because it also fails the application.
        service.shutdown().await.and(ran).and(drained)
    };
    let cause = tokio::select! {
        result = stop => return result.inspect(|()| info!("shut down")),
        () = signals.next() => "a second signal has interrupted the shutdown",
        () = sleep(SHUTDOWN_TIMEOUT) => "the shutdown has timed out, probably because `apply` or the disk hangs",
    };
    let text = format!("{cause}. No acknowledged write is lost");
    Err(Stop::failed(StopKind::Other, text))
}

/// Tells the application to end, and cancels it unless it does so in time.
async fn drain(mut application: Application, shutdown: &Shutdown) -> Result<(), Stop> {
    shutdown.0.send_modify(|it| it.is_requested = true);
    if !shutdown.0.borrow().is_awaited {
        return Ok(());
    }
    let result = timeout(DRAIN_TIMEOUT, join(&mut application)).await;
    result.unwrap_or_else(|_| {
        warn!("cancelling the application, which has not returned within {DRAIN_TIMEOUT:?}");
        Ok(())
    })
}

async fn join(application: &mut Application) -> Result<(), Stop> {
    let (kind, reason) = match application.join_next().await {
        None | Some(Ok(Ok(()))) => return Ok(()),
        Some(Ok(Err(error))) => (StopKind::Other, format!("{error:#}")),
        Some(Err(panic)) => (StopKind::Panic, panic.to_string()),
    };
    Err(Stop::failed(
        kind,
        format!("the application has failed: {reason}"),
    ))
}
