//! Tasks, as an executor has them.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

/// Polls a future only when that future was woken, whatever runs beside it.
pub(crate) struct Task<'a, T> {
    future: Pin<Box<dyn Future<Output = T> + 'a>>,
    alarm: Arc<Alarm>,
}

struct Alarm {
    is_on: AtomicBool,
    executor: Mutex<Waker>,
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.is_on.store(true, Ordering::Relaxed);
        self.executor.lock().expect("nothing panics").wake_by_ref();
    }
}

impl<'a, T> Task<'a, T> {
    pub(crate) fn new(future: impl Future<Output = T> + 'a) -> Self {
        let alarm = Alarm {
            is_on: AtomicBool::new(true),
            executor: Mutex::new(Waker::noop().clone()),
        };
        Self {
            future: Box::pin(future),
            alarm: Arc::new(alarm),
        }
    }

    pub(crate) fn is_woken(&self) -> bool {
        self.alarm.is_on.load(Ordering::Relaxed)
    }
}

impl<T> Future for Task<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let alarm = self.alarm.clone();
        alarm
            .executor
            .lock()
            .expect("nothing panics")
            .clone_from(context.waker());
        if !alarm.is_on.swap(false, Ordering::Relaxed) {
            return Poll::Pending;
        }
        let waker = Waker::from(alarm);
        self.future.as_mut().poll(&mut Context::from_waker(&waker))
    }
}
