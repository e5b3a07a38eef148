//! Reads and writes the saved members on blocking threads. Errors are logged and otherwise ignored.

use crate::identity::{IdentityError, SavedMember, SavedMembers};
use crate::limits::MEMBERS_SAVED_MAX;
use crate::member::NodeId;
use crate::view::View;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use tokio::task::JoinHandle;

/// Addresses of the members that this node's previous process saved.
pub(super) async fn load(data_dir: Option<&Path>) -> Vec<SocketAddr> {
    let Some(folder) = data_dir.map(Path::to_owned) else { return Vec::new() };
    let loaded = tokio::task::spawn_blocking(move || SavedMembers::load(&folder)).await;
    match loaded {
        Ok(Ok(saved)) => saved.members.into_iter().map(|member| member.address).collect(),
        Ok(Err(error)) => {
            tracing::warn!(%error, "saved members cannot be read");
            Vec::new()
        }
        Err(error) => {
            tracing::error!(%error, "loading saved members failed");
            Vec::new()
        }
    }
}

/// The members to save of a view: the other ones, living members first. `None` if there are none, because then the
/// previously saved members are more useful.
pub(super) fn members_to_save(view: &View) -> Option<SavedMembers> {
    let mut others: Vec<_> =
        view.members.values().filter(|member| member.id != view.me && member.is_listed()).collect();
    others.sort_by_key(|member| !member.is_alive());
    let saved = others.iter().take(MEMBERS_SAVED_MAX);
    let members: Vec<_> =
        saved.map(|member| SavedMember { node_id: member.id.node_id.clone(), address: member.address }).collect();
    (!members.is_empty()).then_some(SavedMembers { members })
}

/// Saves members in the background.
pub(super) fn save(members: SavedMembers, folder: PathBuf) -> JoinHandle<()> {
    in_background(move || members.save(&folder))
}

/// Removes a node from the saved members, in the background.
pub(super) fn forget(node: NodeId, folder: PathBuf) {
    in_background(move || {
        let mut saved = SavedMembers::load(&folder)?;
        saved.members.retain(|member| member.node_id != node);
        saved.save(&folder)
    });
}

fn in_background(save: impl FnOnce() -> Result<(), IdentityError> + Send + 'static) -> JoinHandle<()> {
    tokio::task::spawn_blocking(move || {
        if let Err(error) = save() {
            tracing::warn!(%error, "members cannot be saved");
        }
    })
}
