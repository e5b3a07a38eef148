//! LiveKit's methods for trunks and dispatch rules. Each fails with a [`TelephoneError`] for a wrong request or a failed storage.
#![expect(deprecated, reason = "applications still send these fields")]

pub(crate) mod checks;
pub(crate) mod dispatch;
pub(crate) mod fields;
pub(crate) mod numbers;
pub(crate) mod table;

use crate::error::{Result, TelephoneError, invalid, require};
use crate::settings::Settings;
use numbers::allows;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::sip_trunk_info::TrunkKind;
use starling_runtime::ids::Ids;
use starling_tables::{ExportedTable, Registry, Table as _, next_version};
use std::sync::Arc;
use table::{Entry, Item, RoutingTable, TRUNK_PREFIX};

/// Ids or numbers in the filter of a list. Each id gets an item in the response, and each value is compared with every item.
const FILTER_VALUES_MAX: usize = 1_000;

/// The trunks and dispatch rules of the cluster.
#[derive(Debug)]
pub struct Routing {
    pub(crate) registry: Arc<Registry<RoutingTable>>,
    pub(crate) settings: Settings,
}

/// Copies the fields that an update has.
macro_rules! apply {
    ($update:ident to $item:ident: lists $($list:ident),*; values $($value:ident),*) => {{
        $(update_list(&mut $item.$list, $update.$list);)*
        $($item.$value = $update.$value.unwrap_or($item.$value);)*
        if let Some((media, encryption)) = $item.media.as_mut().zip($update.media_encryption) {
            media.encryption = Some(encryption);
        }
        $item.media = $update.media.or($item.media);
        $item
    }};
}

impl Routing {
    /// The table, for backups.
    pub fn table(&self) -> &dyn ExportedTable {
        &*self.registry
    }

    async fn item(&self, id: &str) -> Result<Option<Item>> {
        self.registry.complete().await?;
        Ok(self.registry.table().entry(id).and_then(|entry| entry.item.clone()))
    }

    /// Checks and stores an item, or deletes it.
    async fn store(&self, id: &str, item: Option<Item>) -> Result<()> {
        self.registry.complete().await?;
        let before = self.registry.table().entry(id).map(|entry| entry.version);
        item.iter().try_for_each(|item| self.registry.table().check(item, before.is_none(), &self.settings))?;

        let version = next_version(before.unwrap_or_default());
        self.registry.publish(Entry { id: id.into(), version, item }).await;
        if self.registry.store().await {
            return Ok(());
        }

        if before.is_none() {
            // The caller never learns its id, and a second attempt would conflict with it.
            self.registry.publish(Entry { id: id.into(), version: next_version(version), item: None }).await;
        }

        Err(TelephoneError::Unavailable(
            "the storage has not accepted the change, so a restart of all nodes may undo it".into(),
        ))
    }

    /// `GetSIPInboundTrunk`.
    pub async fn inbound(&self, id: &str) -> Result<lk::SipInboundTrunkInfo> {
        if let Some(Item::Inbound(trunk)) = self.item(id).await? {
            Ok(*trunk)
        } else {
            Err(unknown("inbound trunk", id))
        }
    }

    /// `GetSIPOutboundTrunk`.
    pub async fn outbound(&self, id: &str) -> Result<lk::SipOutboundTrunkInfo> {
        if let Some(Item::Outbound(trunk)) = self.item(id).await? {
            Ok(*trunk)
        } else {
            Err(unknown("outbound trunk", id))
        }
    }

    async fn rule(&self, id: &str) -> Result<lk::SipDispatchRuleInfo> {
        if let Some(Item::Rule(rule)) = self.item(id).await? { Ok(*rule) } else { Err(unknown("dispatch rule", id)) }
    }

    /// `CreateSIPInboundTrunk`.
    pub async fn create_inbound(&self, request: lk::CreateSipInboundTrunkRequest) -> Result<lk::SipInboundTrunkInfo> {
        let mut trunk = request.trunk.ok_or_else(|| invalid("trunk is missing"))?;
        trunk.sip_trunk_id = new_id(&trunk.sip_trunk_id, TRUNK_PREFIX)?;
        trunk.created_at = now();
        trunk.updated_at = now();
        self.store(&trunk.sip_trunk_id, Some(Item::Inbound(trunk.clone().into()))).await.map(|()| trunk)
    }

    /// `CreateSIPOutboundTrunk`.
    pub async fn create_outbound(
        &self,
        request: lk::CreateSipOutboundTrunkRequest,
    ) -> Result<lk::SipOutboundTrunkInfo> {
        let mut trunk = request.trunk.ok_or_else(|| invalid("trunk is missing"))?;
        trunk.sip_trunk_id = new_id(&trunk.sip_trunk_id, TRUNK_PREFIX)?;
        trunk.created_at = now();
        trunk.updated_at = now();
        self.store(&trunk.sip_trunk_id, Some(Item::Outbound(trunk.clone().into()))).await.map(|()| trunk)
    }

    /// `CreateSIPDispatchRule`.
    pub async fn create_rule(&self, request: lk::CreateSipDispatchRuleRequest) -> Result<lk::SipDispatchRuleInfo> {
        let mut rule = request.dispatch_rule.unwrap_or_else(|| lk::SipDispatchRuleInfo {
            rule: request.rule,
            trunk_ids: request.trunk_ids,
            hide_phone_number: request.hide_phone_number,
            inbound_numbers: request.inbound_numbers,
            name: request.name,
            metadata: request.metadata,
            attributes: request.attributes,
            room_preset: request.room_preset,
            room_config: request.room_config,
            ..Default::default()
        });
        rule.sip_dispatch_rule_id = new_id(&rule.sip_dispatch_rule_id, "SDR_")?;
        rule.created_at = now();
        rule.updated_at = now();

        self.store(&rule.sip_dispatch_rule_id, Some(Item::Rule(rule.clone().into()))).await.map(|()| rule)
    }

    /// `UpdateSIPInboundTrunk`.
    pub async fn update_inbound(&self, request: lk::UpdateSipInboundTrunkRequest) -> Result<lk::SipInboundTrunkInfo> {
        use lk::update_sip_inbound_trunk_request::Action;

        let mut old = self.inbound(&request.sip_trunk_id).await?;
        let mut trunk = match request.action.ok_or_else(no_action)? {
            Action::Replace(new) => {
                lk::SipInboundTrunkInfo { sip_trunk_id: old.sip_trunk_id, created_at: old.created_at, ..new }
            }
            Action::Update(update) => apply!(update to old: lists numbers, allowed_addresses, allowed_numbers;
                values auth_username, auth_password, auth_realm, name, metadata, media_encryption),
        };
        trunk.updated_at = now();

        self.store(&request.sip_trunk_id, Some(Item::Inbound(trunk.clone().into()))).await.map(|()| trunk)
    }

    /// `UpdateSIPOutboundTrunk`.
    pub async fn update_outbound(
        &self,
        request: lk::UpdateSipOutboundTrunkRequest,
    ) -> Result<lk::SipOutboundTrunkInfo> {
        use lk::update_sip_outbound_trunk_request::Action;

        let mut old = self.outbound(&request.sip_trunk_id).await?;
        let mut trunk = match request.action.ok_or_else(no_action)? {
            Action::Replace(new) => {
                lk::SipOutboundTrunkInfo { sip_trunk_id: old.sip_trunk_id, created_at: old.created_at, ..new }
            }
            Action::Update(update) => apply!(update to old: lists numbers;
                values address, transport, destination_country, auth_username, auth_password, name, metadata, media_encryption, from_host),
        };
        trunk.updated_at = now();

        self.store(&request.sip_trunk_id, Some(Item::Outbound(trunk.clone().into()))).await.map(|()| trunk)
    }

    /// `UpdateSIPDispatchRule`.
    pub async fn update_rule(&self, request: lk::UpdateSipDispatchRuleRequest) -> Result<lk::SipDispatchRuleInfo> {
        use lk::update_sip_dispatch_rule_request::Action;

        let mut old = self.rule(&request.sip_dispatch_rule_id).await?;
        let mut rule = match request.action.ok_or_else(no_action)? {
            Action::Replace(new) => lk::SipDispatchRuleInfo {
                sip_dispatch_rule_id: old.sip_dispatch_rule_id,
                created_at: old.created_at,
                ..new
            },
            Action::Update(update) => {
                old.rule = update.rule.or(old.rule);
                old.attributes.extend(update.attributes);
                old.attributes.retain(|_, value| !value.is_empty());
                apply!(update to old: lists trunk_ids; values name, metadata, media_encryption)
            }
        };
        rule.updated_at = now();

        self.store(&request.sip_dispatch_rule_id, Some(Item::Rule(rule.clone().into()))).await.map(|()| rule)
    }

    /// `DeleteSIPTrunk`. Its calls go on.
    pub async fn delete_trunk(&self, id: &str) -> Result<lk::SipTrunkInfo> {
        let trunk = self.item(id).await?.and_then(either_trunk).ok_or_else(|| unknown("trunk", id))?;
        self.store(id, None).await.map(|()| trunk)
    }

    /// `DeleteSIPDispatchRule`.
    pub async fn delete_rule(&self, id: &str) -> Result<lk::SipDispatchRuleInfo> {
        let rule = self.rule(id).await?;
        self.store(id, None).await.map(|()| rule)
    }

    /// `ListSIPTrunk`.
    pub async fn list_trunks(&self, request: lk::ListSipTrunkRequest) -> Result<lk::ListSipTrunkResponse> {
        self.registry.complete().await?;
        let all: Vec<_> = self.registry.table().trunks().cloned().filter_map(either_trunk).collect();
        Ok(lk::ListSipTrunkResponse { items: page(all.iter(), |it| &it.sip_trunk_id, &[], request.page) })
    }

    /// `ListSIPInboundTrunk`.
    pub async fn list_inbound(
        &self,
        request: lk::ListSipInboundTrunkRequest,
    ) -> Result<lk::ListSipInboundTrunkResponse> {
        check_filters(&[&request.trunk_ids, &request.numbers])?;
        self.registry.complete().await?;
        let table = self.registry.table();
        let all = table.inbound().filter(|it| passes(&it.numbers, &request.numbers));
        Ok(lk::ListSipInboundTrunkResponse {
            items: page(all, |it| &it.sip_trunk_id, &request.trunk_ids, request.page),
        })
    }

    /// `ListSIPOutboundTrunk`.
    pub async fn list_outbound(
        &self,
        request: lk::ListSipOutboundTrunkRequest,
    ) -> Result<lk::ListSipOutboundTrunkResponse> {
        check_filters(&[&request.trunk_ids, &request.numbers])?;
        self.registry.complete().await?;
        let table = self.registry.table();
        let all = table.outbound().filter(|it| passes(&it.numbers, &request.numbers));
        Ok(lk::ListSipOutboundTrunkResponse {
            items: page(all, |it| &it.sip_trunk_id, &request.trunk_ids, request.page),
        })
    }

    /// `ListSIPDispatchRule`.
    pub async fn list_rules(&self, request: lk::ListSipDispatchRuleRequest) -> Result<lk::ListSipDispatchRuleResponse> {
        check_filters(&[&request.dispatch_rule_ids, &request.trunk_ids])?;
        self.registry.complete().await?;
        let table = self.registry.table();
        let all = table.rules().filter(|it| passes(&it.trunk_ids, &request.trunk_ids));
        Ok(lk::ListSipDispatchRuleResponse {
            items: page(all, |it| &it.sip_dispatch_rule_id, &request.dispatch_rule_ids, request.page),
        })
    }
}

fn unknown(what: &str, id: &str) -> TelephoneError {
    TelephoneError::Unknown(format!("the {what} {id:?}"))
}

fn no_action() -> TelephoneError {
    invalid("replace or update is missing")
}

fn new_id(given: &str, prefix: &str) -> Result<String> {
    given
        .is_empty()
        .then(|| Ids::random().sid(prefix))
        .ok_or_else(|| invalid("the id must be empty, because the server chooses it"))
}

fn now() -> Option<pbjson_types::Timestamp> {
    let now_ms = starling_runtime::clock::calendar().unix_ms;
    Some(pbjson_types::Timestamp { seconds: now_ms / 1_000, nanos: (now_ms % 1_000) as i32 * 1_000_000 })
}

fn update_list(list: &mut Vec<String>, update: Option<lk::ListUpdate>) {
    let Some(lk::ListUpdate { set, add, remove, clear }) = update else { return };
    // Older SDKs empty a list with an empty `set`.
    if clear || !set.is_empty() || add.is_empty() && remove.is_empty() {
        *list = set;
    }
    let mut seen: std::collections::BTreeSet<String> = remove.into_iter().collect();
    list.extend(add);
    list.retain(|value| seen.insert(value.clone()));
}

fn check_filters(filters: &[&Vec<String>]) -> Result<()> {
    let are_short = filters.iter().all(|values| values.len() <= FILTER_VALUES_MAX);
    require(are_short, &format!("a list can be filtered by up to {FILTER_VALUES_MAX} ids or numbers"))
}

/// Items that apply to all numbers or trunks pass every filter.
fn passes(own: &[String], wanted: &[String]) -> bool {
    wanted.is_empty() || wanted.iter().any(|value| allows(own, value))
}

/// With `ids`, the result has their order, and an empty item for each missing one.
fn page<'a, T: Clone + Default + 'a>(
    all: impl Iterator<Item = &'a T>,
    id: fn(&T) -> &String,
    ids: &[String],
    page: Option<lk::Pagination>,
) -> Vec<T> {
    if !ids.is_empty() {
        let mut all: std::collections::BTreeMap<_, _> = all.map(|item| (id(item), item)).collect();
        return ids.iter().map(|id| all.remove(id).cloned().unwrap_or_default()).collect();
    }
    let lk::Pagination { after_id, limit } = page.unwrap_or_default();
    all.filter(|item| *id(item) > after_id).take(if limit > 0 { limit as usize } else { usize::MAX }).cloned().collect()
}

fn either_trunk(item: Item) -> Option<lk::SipTrunkInfo> {
    match item {
        Item::Inbound(it) => Some(lk::SipTrunkInfo {
            sip_trunk_id: it.sip_trunk_id,
            kind: TrunkKind::TrunkInbound.into(),
            name: it.name,
            metadata: it.metadata,
            outbound_number: it.numbers.into_iter().next().unwrap_or_default(),
            inbound_addresses: it.allowed_addresses,
            inbound_numbers: it.allowed_numbers,
            inbound_username: it.auth_username,
            inbound_password: it.auth_password,
            ..Default::default()
        }),
        Item::Outbound(it) => Some(lk::SipTrunkInfo {
            sip_trunk_id: it.sip_trunk_id,
            kind: TrunkKind::TrunkOutbound.into(),
            name: it.name,
            metadata: it.metadata,
            outbound_number: it.numbers.into_iter().next().unwrap_or_default(),
            outbound_address: it.address,
            transport: it.transport,
            outbound_username: it.auth_username,
            outbound_password: it.auth_password,
            ..Default::default()
        }),
        Item::Rule(_) => None,
    }
}
