//! Priorities of a node's threads. On a full core, a burst of joins would otherwise take half of the time of a media worker.
#![expect(unsafe_code, reason = "getpriority and setpriority have no safe wrapper in libc")]

/// Steps of niceness between media and signalling. On a full core, media get five sixths of the time.
const DISTANCE: i32 = 7;

/// Raises the priority of the calling thread if the process may do so. Media workers, calls and heartbeats inherit it.
///
/// Returns the function with which a thread of the runtime gives way to them, which needs no privileges.
pub(crate) fn prefer_media() -> impl Fn() + Send + Sync + 'static {
    set_niceness(niceness() - DISTANCE);
    let of_signalling = niceness() + DISTANCE;
    move || set_niceness(of_signalling)
}

fn niceness() -> i32 {
    // SAFETY: the call takes no pointers. On Linux, process 0 is the calling thread.
    unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
}

/// Changes nothing if the thread may not have this priority.
fn set_niceness(niceness: i32) {
    // SAFETY: as above.
    unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, niceness) };
}
