//! The access policy: a caller, an action and its object give a permission, or a refusal with its reason. Every entrance of a node
//! asks it. The policy reads nothing itself: `src/http/door` identifies the caller and collects the facts.

mod action;
mod administration;
mod caller;
mod denial;
mod meeting_role;
mod ownership;
mod policy;

pub use action::{Action, Object, PAGE_INGRESS_IDENTITY, PAGE_INGRESS_NAME, Recording};
pub use administration::{AdminAction, AdminRefusal, AdminRole};
pub use caller::Caller;
pub use denial::Denial;
pub use meeting_role::{AccessMode, Applicant, EntryRefusal, RoleDecision, ShownLink, Venue};
pub use ownership::{
    Alias, CO_OWNERS_MAX, CoOwnerError, Directory, OwnerAction, OwnerRefusal, Relation, User, co_owner_names,
    email_name,
};
