//! Readiness of objects, for poll(2) and for edge-triggered epoll(7). Both have the same bits for events.

use crate::kernel::{Errno, Kernel, Kind, ObjectId, Role};
use libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT};
use std::ffi::c_int;

impl Kernel {
    /// The events of an object that are wanted or always reported.
    pub(crate) fn readiness(&self, id: ObjectId, wanted: u32) -> u32 {
        let readable_if = |has_input| if has_input { EPOLLIN } else { 0 };
        let events = match &self.objects[&id].kind {
            Kind::Counter(count) => readable_if(*count > 0) | EPOLLOUT,
            Kind::Epoll(changed) => readable_if(!changed.is_empty()),
            Kind::ServiceManager => EPOLLOUT,
            Kind::Socket(socket) => match &socket.role {
                Role::Udp(datagrams) => readable_if(!datagrams.is_empty()) | EPOLLOUT,
                Role::Unconnected => EPOLLOUT | EPOLLHUP,
                Role::Listener(waiting) => readable_if(!waiting.is_empty()),
                Role::Connection(connection) => connection.readiness(),
            },
        };
        events as u32 & (wanted | (EPOLLERR | EPOLLHUP) as u32)
    }

    /// Has the next change of an object wake the current thread.
    pub(crate) fn wait_on(&mut self, id: ObjectId) {
        let thread = self.current;
        self.object(id).waiters.insert(thread);
    }

    /// Wakes the threads and epoll instances that wait for an object.
    pub(crate) fn announce(&mut self, id: ObjectId) {
        let object = self.object(id);
        let watchers: Vec<(ObjectId, c_int)> = object.watchers.keys().copied().collect();
        for thread in std::mem::take(&mut object.waiters) {
            self.wake(thread);
        }

        for (epoll, descriptor) in watchers {
            if let Some(Kind::Epoll(changed)) = self.objects.get_mut(&epoll).map(|object| &mut object.kind) {
                changed.insert((id, descriptor));
                self.announce(epoll);
            }
        }
    }

    /// Sets or removes the events and the token with which an epoll instance watches a descriptor.
    pub(crate) fn watch(&mut self, epoll: c_int, descriptor: c_int, interest: Option<(u32, u64)>) -> Result<(), Errno> {
        let key = (self.find(epoll)?, descriptor);
        let id = self.find(descriptor)?;
        match interest {
            Some((events, _)) if events & libc::EPOLLET as u32 == 0 => return Err(libc::ENOSYS),
            Some(interest) => self.object(id).watchers.insert(key, interest),
            None => self.object(id).watchers.remove(&key),
        };

        self.announce(id);
        Ok(())
    }

    /// Takes the next events of an epoll instance, with their token.
    pub(crate) fn next_event(&mut self, epoll: ObjectId) -> Option<(u32, u64)> {
        loop {
            let Kind::Epoll(changed) = &mut self.object(epoll).kind else { return None };
            let (id, descriptor) = changed.pop_first()?;
            let interest = self.objects.get(&id).and_then(|object| object.watchers.get(&(epoll, descriptor)));
            let Some(&(wanted, token)) = interest else { continue };

            let events = self.readiness(id, wanted);
            if events != 0 {
                return Some((events, token));
            }
        }
    }
}
