//! Files that participants send to the chat of their room.

use crate::rooms::Rooms;
use starling_core::RoomCall;
use starling_storage::{ChatFile, FileBody, FileError, NewFile, Storage};

impl Rooms {
    /// Object storage of this node, which also reads the objects of other nodes.
    #[must_use]
    pub fn storage(&self) -> &Storage {
        &self.context().storage
    }

    /// Stores a file in the chat of a room, on any node.
    ///
    /// # Errors
    /// [`FileError`]. Nothing of the file is stored then.
    pub async fn store_file(&self, new: NewFile, body: &mut FileBody) -> Result<ChatFile, FileError> {
        let (room, identity) = (new.room.clone(), new.identity.clone());
        let is_permitted = async { Ok(self.call(&room, RoomCall::MayWrite { identity }).await?.is_done()) };
        self.storage().store_file(new, body, is_permitted).await
    }
}
