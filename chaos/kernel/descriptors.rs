//! The table of descriptors, which all processes share, and the file descriptor store of each machine.

use crate::c_library::real_close;
use crate::kernel::{Descriptor, Errno, Kernel, Kind, MachineId, Object, ObjectId, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::c_int;

/// Simulated descriptors have numbers from here on, above all real ones. No number is used twice.
pub(crate) const FIRST_DESCRIPTOR: c_int = 1 << 30;

impl Kernel {
    pub(crate) fn add_object(&mut self, kind: Kind) -> ObjectId {
        let id = self.next_number();
        let object =
            Object { kind, descriptors: 0, is_nonblocking: false, watchers: BTreeMap::new(), waiters: BTreeSet::new() };
        self.objects.insert(id, object);
        id
    }

    /// Gives the current process a new descriptor of an object.
    pub(crate) fn add_descriptor(&mut self, id: ObjectId) -> c_int {
        let number = FIRST_DESCRIPTOR + self.next_number() as c_int;
        self.descriptors.insert(number, Descriptor { object: id, process: Some(self.current_process()) });
        self.object(id).descriptors += 1;
        number
    }

    /// The same with the `O_NONBLOCK` of `flags`, which sockets and eventfds share.
    pub(crate) fn open(&mut self, id: ObjectId, flags: c_int) -> c_int {
        self.object(id).is_nonblocking = flags & libc::O_NONBLOCK != 0;
        self.add_descriptor(id)
    }

    pub(crate) fn find(&self, descriptor: c_int) -> Result<ObjectId, Errno> {
        self.descriptors.get(&descriptor).map(|found| found.object).ok_or(libc::EBADF)
    }

    pub(crate) fn object(&mut self, id: ObjectId) -> &mut Object {
        self.objects.get_mut(&id).expect("an object outlives its descriptors")
    }

    pub(crate) fn close(&mut self, descriptor: c_int) -> Result<(), Errno> {
        let id = self.descriptors.remove(&descriptor).ok_or(libc::EBADF)?.object;
        let object = self.object(id);
        object.descriptors -= 1;
        if object.descriptors > 0 {
            return Ok(());
        }

        object.watchers.clear();
        match object.kind {
            Kind::Socket(_) => self.close_socket(id),
            _ => drop(self.objects.remove(&id)),
        }
        Ok(())
    }

    /// Closes the real files of a process, which releases their locks.
    pub(crate) fn close_files(&mut self, process: ProcessId) {
        self.files.extract_if(.., |_, owner| *owner == process).for_each(|(file, _)| real_close(file));
    }

    /// Moves a descriptor to the store of the current machine.
    pub(crate) fn store(&mut self, descriptor: c_int) {
        self.files.remove(&descriptor);
        if let Some(simulated) = self.descriptors.get_mut(&descriptor) {
            simulated.process = None;
        }

        let machine = self.current_machine();
        self.machines[machine].stored.push(descriptor);
    }

    /// Moves the stored descriptors of a machine to the current process.
    pub(crate) fn take_stored(&mut self, machine: MachineId) -> Vec<c_int> {
        let process = self.current_process();
        let stored = std::mem::take(&mut self.machines[machine].stored);
        for descriptor in &stored {
            if let Some(simulated) = self.descriptors.get_mut(descriptor) {
                simulated.process = Some(process);
            }
        }
        stored
    }
}
