//! Files that participants send to the chat of their room.

use crate::rooms::Rooms;
use starling_core::RoomCall;
use starling_objects::{ChatFile, FileBody, FileError, NewFile, Objects};
use std::sync::Arc;

impl Rooms {
    /// Recordings, chat files and reports of the cluster.
    #[must_use]
    pub fn objects(&self) -> &Arc<Objects> {
        &self.context().objects
    }

    /// Stores a file in the chat of a room, on any node.
    ///
    /// # Errors
    /// [`FileError`]. Nothing of the file is stored then.
    pub async fn store_file(&self, new: NewFile, body: &mut FileBody) -> Result<ChatFile, FileError> {
        let (room, identity) = (new.room.clone(), new.identity.clone());
        let is_permitted = async { Ok(self.call(&room, RoomCall::MayWrite { identity }).await?.is_done()) };
        self.objects().store_file(new, body, is_permitted).await
    }
}
