//! The access policy: a caller, an action and its object give a permission, or a refusal with its reason. Every entrance of a node
//! asks it. The policy reads nothing itself: `src/http/door` identifies the caller and collects the facts.
//!
//! `link`, `identity` and `role` make the credentials of people who join on the meeting page.

mod action;
mod administration;
pub mod authors;
mod caller;
mod denial;
pub mod derived_keys;
pub mod identity;
pub mod link;
mod meeting_role;
mod ownership;
mod policy;
mod role;

pub use action::{Action, Object, Recording};
pub use administration::{AdminAction, AdminRefusal, AdminRole};
pub use caller::Caller;
pub use denial::Denial;
pub use meeting_role::{AccessMode, Applicant, EntryRefusal, RoleDecision, ShownLink, Venue};
pub use ownership::{
    Alias, CO_OWNERS_MAX, CoOwnerError, Directory, OwnerAction, OwnerRefusal, Relation, User, co_owner_names,
    email_name,
};
pub use role::Role;
pub use starling_protocol::token::{PAGE_INGRESS_IDENTITY, PAGE_INGRESS_NAME};
