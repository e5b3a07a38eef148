//! Files that participants send to the chat of their room.

use crate::rooms::Rooms;
use starling_objects::{ChatFile, ConversionError, FileBody, FileError, NewFile, Objects};
use starling_protocol::livekit as lk;
use starling_room_logic::RoomCall;
use starling_runtime::calls::Unavailable;
use std::sync::Arc;

impl Rooms {
    /// Recordings, chat files and reports of the cluster.
    #[must_use]
    pub fn objects(&self) -> &Arc<Objects> {
        &self.objects
    }

    /// Stores a file in the chat of a room, on any node.
    ///
    /// # Errors
    /// [`FileError`]. Nothing of the file is stored then.
    pub async fn store_file(&self, new: NewFile, body: &mut FileBody) -> Result<ChatFile, FileError> {
        let new = self.with_meeting_start(new).await?;
        let room = new.room.clone();
        let identity = new.identity.clone();
        let is_permitted = async { Ok(self.call(&room, RoomCall::MayWrite { identity }).await?.is_done()) };
        self.objects().store_file(new, body, is_permitted).await
    }

    /// Stores the PDF of a chat file that is an Office document. The caller has checked the sender's permission.
    ///
    /// # Errors
    /// [`ConversionError`].
    pub async fn convert_file(&self, id: &str, new: NewFile) -> Result<ChatFile, ConversionError> {
        self.objects().convert_file(id, self.with_meeting_start(new).await?).await
    }

    async fn with_meeting_start(&self, mut new: NewFile) -> Result<NewFile, Unavailable> {
        if new.meeting_start_ms.is_none() {
            let room: Option<lk::Room> = self.call(&new.room, RoomCall::Room).await?.message();
            new.meeting_start_ms = room.map(|room| room.creation_time_ms);
        }
        Ok(new)
    }
}
