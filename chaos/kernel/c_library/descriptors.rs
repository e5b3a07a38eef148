//! Calls on descriptors of every kind: duplicating, closing and waiting.

use super::{change_object, files, is_simulated, on_object, read_time, returned};
use crate::kernel::{Kernel, Kind, with};
use crate::scheduler::wait_for;
use libc::{c_int, c_uint, c_ulong, epoll_event, nfds_t, pollfd, sigset_t, timespec};
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) fn create(kind: Kind, flags: c_int) -> Option<c_int> {
    with(|kernel| {
        let id = kernel.add_object(kind);
        Some(kernel.open(id, flags))
    })
}

/// A second descriptor of the same object or file.
pub(super) fn duplicate(descriptor: c_int) -> c_int {
    let simulated = on_object(descriptor, 0, |kernel, id| Ok(kernel.add_descriptor(id)));
    simulated.unwrap_or_else(|| {
        // SAFETY: the command takes the lowest number that the duplicate may have.
        let file = unsafe { real!(fcntl: fn(c_int, c_int, usize) -> c_int)(descriptor, libc::F_DUPFD_CLOEXEC, 3) };
        files::opened(file)
    })
}

fn set_nonblocking(descriptor: c_int, is_nonblocking: bool) -> Option<c_int> {
    change_object(descriptor, |kernel, id| {
        kernel.object(id).is_nonblocking = is_nonblocking;
        Ok(())
    })
}

/// `None` for a negative number, which means no limit.
fn milliseconds(timeout: c_int) -> Option<Duration> {
    u64::try_from(timeout).ok().map(Duration::from_millis)
}

/// Real descriptors are never ready.
pub(super) fn wait_for_events(entries: &mut [pollfd], timeout: Option<Duration>) -> c_int {
    let attempt = |kernel: &mut Kernel| {
        for entry in entries.iter_mut() {
            let id = kernel.find(entry.fd).ok();
            entry.revents = id.map_or(0, |id| kernel.readiness(id, entry.events as u32) as i16);
        }

        let ready = entries.iter().filter(|entry| entry.revents != 0).count();
        if ready > 0 {
            return Some(ready as c_int);
        }

        for entry in entries.iter() {
            let _ = kernel.find(entry.fd).map(|id| kernel.wait_on(id));
        }
        None
    };
    wait_for(timeout, attempt).unwrap_or(0)
}

replace! {
    fn close(descriptor: c_int) -> c_int {
        with(|kernel| kernel.files.remove(&descriptor));
        change_object(descriptor, |kernel, _| kernel.close(descriptor))
    }

    fn fcntl(descriptor: c_int, command: c_int, argument: usize) -> c_int {
        let is_known = is_simulated(descriptor) || with(|kernel| kernel.files.contains_key(&descriptor));
        match command {
            libc::F_DUPFD_CLOEXEC if is_known => Some(duplicate(descriptor)),
            libc::F_SETFL => set_nonblocking(descriptor, argument as c_int & libc::O_NONBLOCK != 0),
            libc::F_GETFL => on_object(descriptor, 0, |kernel, id| {
                Ok(if kernel.object(id).is_nonblocking { libc::O_RDWR | libc::O_NONBLOCK } else { libc::O_RDWR })
            }),
            _ => change_object(descriptor, |_, _| Ok(())),
        }
    }

    fn ioctl(descriptor: c_int, request: c_ulong, argument: *mut c_int) -> c_int {
        if request == libc::FIONBIO {
            // SAFETY: the contract of this request.
            return set_nonblocking(descriptor, unsafe { *argument } != 0);
        }
        change_object(descriptor, |_, _| Err(libc::ENOTTY))
    }

    fn eventfd(count: c_uint, flags: c_int) -> c_int {
        create(Kind::Counter(count.into()), flags)
    }

    fn epoll_create1(flags: c_int) -> c_int {
        create(Kind::Epoll(BTreeSet::new()), 0)
    }

    fn epoll_ctl(epoll: c_int, operation: c_int, descriptor: c_int, event: *const epoll_event) -> c_int {
        // SAFETY: the contract of the replaced function.
        let interest = (operation != libc::EPOLL_CTL_DEL).then(|| unsafe { event.read_unaligned() });
        let interest = interest.map(|event| (event.events, event.u64));
        // Tokio watches a real socket for signals, which never come.
        change_object(epoll, |kernel, _| if is_simulated(descriptor) { kernel.watch(epoll, descriptor, interest) } else { Ok(()) })
    }

    fn epoll_wait(epoll: c_int, target: *mut epoll_event, limit: c_int, timeout: c_int) -> c_int {
        let Ok(id) = with(|kernel| kernel.find(epoll)) else { return Some(returned(Err(libc::EBADF))) };
        let attempt = |kernel: &mut Kernel| {
            let mut count = 0;
            while count < limit
                && let Some((events, token)) = kernel.next_event(id)
            {
                // SAFETY: the caller has room for `limit` events.
                unsafe { target.add(count as usize).write_unaligned(epoll_event { events, u64: token }) };
                count += 1;
            }

            if count == 0 {
                kernel.wait_on(id);
            }
            (count > 0).then_some(count)
        };
        Some(wait_for(milliseconds(timeout), attempt).unwrap_or(0))
    }

    fn poll(entries: *mut pollfd, count: nfds_t, timeout: c_int) -> c_int {
        // SAFETY: the contract of the replaced function.
        let entries = unsafe { std::slice::from_raw_parts_mut(entries, count as usize) };
        Some(wait_for_events(entries, milliseconds(timeout)))
    }

    fn ppoll(entries: *mut pollfd, count: nfds_t, timeout: *const timespec, signals: *const sigset_t) -> c_int {
        // SAFETY: the contract of the replaced function.
        let entries = unsafe { std::slice::from_raw_parts_mut(entries, count as usize) };
        Some(wait_for_events(entries, read_time(timeout)))
    }
}
