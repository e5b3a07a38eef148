//! The calls that register receivers of events.

use crate::bigbluebutton::events::NAMES;
use crate::bigbluebutton::failure::Failure;
use crate::bigbluebutton::meeting::key;
use crate::bigbluebutton::request::Request;
use crate::bigbluebutton::service::{BigBlueButton, now_ms};
use crate::bigbluebutton::table::{HOOKS, Hook, Row, hook_prefix};
use crate::bigbluebutton::xml::Xml;
use starling_tables::next_version;

/// Hooks for one `meetingID`, or for all meetings of an application.
const RECEIVERS_MAX: usize = 20;
/// Hooks of one application. Rocket.Chat adds one for each call, and removes none.
const HOOKS_MAX: usize = 100_000;

impl Hook {
    fn number(&self) -> &str {
        self.id.rsplit('/').next().unwrap_or_default()
    }

    fn is_of(&self, request: &Request) -> bool {
        self.application == request.application && !self.url.is_empty()
    }

    fn xml(&self) -> Xml {
        Xml::default().text("hookID", self.number()).text("permanentHook", false).text("rawData", false)
    }
}

impl BigBlueButton {
    pub(super) async fn create_hook(&self, request: &Request) -> Result<Xml, Failure> {
        let refuse = |message: String| Err(Failure::new("createHookError", message));
        let url = request.required("callbackURL")?;
        let external_id = request.get("meetingID").unwrap_or_default();
        self.check_addresses(request.address("callbackURL")?.into_iter().collect()).await?;

        let events: Vec<String> = request.list("eventID").into_iter().map(str::to_ascii_lowercase).collect();
        if request.is_on("getRaw")? || events.iter().any(|event| !NAMES.contains(&event.as_str())) {
            return refuse(format!("this server sends no raw events, and only {}", NAMES.join(", ")));
        }
        if external_id.chars().count() > 256 {
            return refuse("meetingID may have 256 characters".into());
        }

        let prefix = hook_prefix(&request.application, external_id);
        // Older clients read the id as a number.
        let id = format!("{prefix}{}", u64::from_str_radix(&key(&prefix, url)[..13], 16).unwrap_or_default());
        let known = self.registry.table().hooks(&prefix).find(|hook| hook.id == id).cloned().unwrap_or_default();
        if known.is_of(request) {
            self.store(&[]).await?;
            return Ok(known.xml().message("duplicateWarning", "this hook exists, and keeps its settings"));
        }

        let count = |prefix| self.registry.table().hooks(prefix).filter(|hook| hook.is_of(request)).count();
        if count(&prefix) >= RECEIVERS_MAX || count(HOOKS) >= HOOKS_MAX {
            return refuse(format!("a meeting may have {RECEIVERS_MAX} hooks, and an application {HOOKS_MAX}"));
        }

        let hook = Hook {
            version: next_version(known.version),
            id,
            application: request.application.clone(),
            external_id: external_id.into(),
            url: url.into(),
            events,
            created_ms: now_ms(),
        };
        self.store(&[Row::Hook(hook.clone().into())]).await?;

        Ok(hook.xml())
    }

    pub(super) fn list_hooks(&self, request: &Request) -> Xml {
        let hooks = match request.get("meetingID") {
            Some(external_id) => self.registry.table().hooks_of(&request.application, external_id),
            None => self.registry.table().hooks(HOOKS).filter(|hook| hook.is_of(request)).cloned().collect(),
        };

        let describe = |hook: Hook| {
            let texts =
                [("callbackURL", &hook.url), ("meetingID", &hook.external_id), ("eventID", &hook.events.join(","))];
            texts
                .into_iter()
                .filter(|(_, text)| !text.is_empty())
                .fold(hook.xml(), |xml, (name, text)| xml.text(name, text))
        };
        Xml::default().list("hooks", "hook", hooks.into_iter().map(describe))
    }

    pub(super) async fn destroy_hook(&self, request: &Request) -> Result<Xml, Failure> {
        let number = request.required("hookID")?;
        let hook =
            self.registry.table().hooks(HOOKS).find(|hook| hook.is_of(request) && hook.number() == number).cloned();
        let hook = hook.ok_or_else(|| Failure::new("destroyMissingHook", "there is no hook with this hookID"))?;
        self.store(&[Row::Hook(Hook { version: next_version(hook.version), id: hook.id, ..Hook::default() }.into())])
            .await?;
        Ok(Xml::default().text("removed", true))
    }
}
