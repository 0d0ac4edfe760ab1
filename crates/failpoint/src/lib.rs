//! Fault injection: lets a test pause an action before, during or after each await.
//!
//! Every await between an armed plan and its result goes through [`step`]. A debug build can
//! install a hook with [`set_fault_injection_hook`], which is called at each of these points and decides when to
//! continue. Release builds have no hook, and [`step`] returns its future unchanged.

#[cfg(debug_assertions)]
pub use watched::{PauseHook, PausePoint, set_fault_injection_hook, step};

/// Returns the future `work` unchanged, because release builds have no fault injection.
#[cfg(not(debug_assertions))]
#[inline]
pub fn step<F: Future>(_what: &'static str, _about: &str, work: F) -> F {
    work
}

#[cfg(debug_assertions)]
mod watched {
    use std::future::poll_fn;
    use std::pin::{Pin, pin};
    use std::sync::OnceLock;
    use std::task::Poll;

    /// Where a fault-injection test pauses an action: before, during or after an awaited operation.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum PausePoint {
        /// The action is paused before the awaited operation starts.
        Before,
        /// A statement was sent, and its response has not been read.
        UnderWay,
        /// The awaited operation's response was read, but has not been processed yet.
        After,
    }

    impl PausePoint {
        pub fn as_str(self) -> &'static str {
            match self {
                Self::Before => "before",
                Self::UnderWay => "under-way",
                Self::After => "after",
            }
        }
    }

    /// A function that is called at every pause point. The action continues when the returned
    /// future completes, or at once for `None`.
    pub type PauseHook =
        fn(PausePoint, &str, &str) -> Option<Pin<Box<dyn Future<Output = ()> + Send>>>;

    static PAUSE_HOOK: OnceLock<PauseHook> = OnceLock::new();

    /// Installs the fault-injection pause hook for this process. Later calls are ignored.
    pub fn set_fault_injection_hook(hook: PauseHook) {
        PAUSE_HOOK.get_or_init(|| hook);
    }

    async fn run_pause_hook(moment: PausePoint, what: &str, about: &str) {
        if let Some(pause) = PAUSE_HOOK.get().and_then(|hook| hook(moment, what, about)) {
            pause.await;
        }
    }

    /// Awaits `work`, and lets a fault-injection test pause before, during or after it. `what` names the kind of
    /// operation that is awaited, and `about` names the file or call that it concerns.
    pub async fn step<F: Future>(what: &'static str, about: &str, work: F) -> F::Output {
        if PAUSE_HOOK.get().is_none() {
            return work.await;
        }
        run_pause_hook(PausePoint::Before, what, about).await;
        let mut work = pin!(work);
        let begun = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
        let answer = match begun {
            Poll::Ready(answer) => answer,
            Poll::Pending => {
                run_pause_hook(PausePoint::UnderWay, what, about).await;
                work.await
            }
        };
        run_pause_hook(PausePoint::After, what, about).await;
        answer
    }
}
