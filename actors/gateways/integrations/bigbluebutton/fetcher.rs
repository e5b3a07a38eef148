//! Fetches the documents that have an address. The first node with free space in the rank of a source runs its download.

use super::download::{Download, Order, Outcome, ReadError, Step, Target, moodle_file};
use super::meeting::{Content, Document, Meeting, Stage};
use super::service::{BigBlueButton, now_ms};
use crate::web_address;
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use reqwest::header::LOCATION;
use reqwest::{Method, Response, StatusCode};
use starling_jobs::policy::MEETINGS;
use starling_objects::{ChatFile, FileError};
use starling_runtime::clock;
use starling_slides::read_offers;
use starling_storage::UploadError;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

const PROBLEM_CHARS_MAX: usize = 120;
const REDIRECTS_MAX: usize = 5;
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval at which a coordinator repeats an order, in case the node of the download has died.
const ORDER_INTERVAL: Duration = Duration::from_secs(1);
const STEP_INTERVAL: Duration = Duration::from_millis(50);
const COPIES_AT_ONCE: usize = 8;

impl Meeting {
    /// The order for a document; `None` unless it has yet to be fetched.
    pub(super) fn order(&self, document: &str, now_ms: i64) -> Option<Order> {
        let Content::Url(url) = &self.documents.get(document)?.content else { return None };
        (self.stage == Stage::Open).then(|| Order {
            application: self.origin.application.clone(),
            target: Target { meeting: self.id.clone(), document: document.into() },
            url: url.clone(),
            age_ms: age_ms(self.origin.created_ms, now_ms),
            is_repeat: true,
        })
    }
}

impl BigBlueButton {
    /// Orders Moodle's file with the address in the body of a `create`. A call for a meeting that is already open has a newer key too.
    pub(super) async fn order_documents(&self, meeting: &Meeting, body: Bytes, received_ms: i64) {
        let orders = meeting.documents.keys().filter_map(|id| meeting.order(id, now_ms()));
        let orders: Vec<Order> = orders.filter(|it| moodle_file(&it.url).is_some()).collect();
        if orders.is_empty() {
            return;
        }

        let Ok(Ok(offers)) = spawn_blocking(move || read_offers(&body)).await else { return };
        let urls: Vec<String> =
            offers.iter().filter_map(|it| web_address(it.url.as_ref()?)).map(String::from).collect();
        let renewed = orders.into_iter().filter_map(|order| {
            let url = urls.iter().find(|url| moodle_file(url) == moodle_file(&order.url))?.clone();
            Some(Order { url, age_ms: age_ms(received_ms, now_ms()), is_repeat: false, ..order })
        });
        join_all(renewed.map(|order| self.place_order(order))).await;
    }

    /// Repeats the order for a document until it has a file or a problem.
    pub(super) async fn fetch_document(&self, meeting: &str, id: String) {
        while let Some(order) = self.get(meeting).and_then(|it| it.order(&id, now_ms())) {
            self.place_order(order).await;
            sleep(ORDER_INTERVAL).await;
        }
    }

    async fn place_order(&self, order: Order) {
        let rank = self.rooms.node().reach.get().rank(&MEETINGS, &order.source());
        for node in rank {
            if !self.refuses_order(&node, &order).await {
                return;
            }
        }
        // All disks are nearly full, but a small file may fit.
        self.add_order(order);
    }

    /// Returns false if the file may not fit on this node. That is decided first, because an address may work only once.
    pub(super) fn accept_order(&self, order: Order) -> bool {
        let is_running = self.downloads.lock().contains_key(&order.source());
        let is_able = is_running || self.rooms.objects().has_room_for_file();
        if is_able {
            self.add_order(order);
        }
        is_able
    }

    fn add_order(&self, order: Order) {
        self.downloads.lock().entry(order.source()).or_default().add(order, clock::now());
        self.has_new_download.notify_one();
    }

    /// Runs the downloads of this node, and never returns.
    pub(super) async fn download_all(self: Arc<Self>) {
        let mut tasks = JoinSet::new();
        let mut running = BTreeSet::new();
        loop {
            tokio::select! {
                () = self.has_new_download.notified() => {}
                Some(Ok(source)) = tasks.join_next() => {
                    running.remove(&source);
                }
            }
            for source in self.downloads.lock().keys() {
                if running.insert(source.clone()) {
                    tasks.spawn(Arc::clone(&self).download(source.clone()));
                }
            }
        }
    }

    /// Returns the source when its download has finished.
    async fn download(self: Arc<Self>, source: String) -> String {
        loop {
            match self.next_step(&source) {
                Step::Read(url, target) => {
                    let result = self.read(&url, &target).await.map(|file| (target.meeting, file));
                    if let Some(download) = self.downloads.lock().get_mut(&source) {
                        download.record(&url, result, clock::now());
                    }
                }
                Step::Deliver(outcomes) => {
                    let deliver = |(target, outcome)| self.deliver(target, outcome);
                    stream::iter(outcomes).for_each_concurrent(COPIES_AT_ONCE, deliver).await;
                }
                Step::Wait => sleep(STEP_INTERVAL).await,
                Step::Finish => return source,
            }
        }
    }

    fn next_step(&self, source: &str) -> Step {
        let mut downloads = self.downloads.lock();
        let step = downloads.get_mut(source).map_or(Step::Finish, |download: &mut Download| {
            let table = self.registry.table();
            download.retain(|it| table.get(&it.meeting).and_then(|meeting| meeting.order(&it.document, 0)).is_some());
            download.next_step(clock::now())
        });
        if step == Step::Finish {
            downloads.remove(source);
        }
        step
    }

    fn document(&self, target: &Target) -> Option<(Meeting, Document)> {
        let meeting = self.get(&target.meeting)?;
        let document = meeting.documents.get(&target.document)?.clone();
        Some((meeting, document))
    }

    async fn read(&self, url: &str, target: &Target) -> Result<ChatFile, ReadError> {
        let (meeting, document) =
            self.document(target).ok_or_else(|| ReadError::Temporary("the meeting has ended".into()))?;
        let body = self.follow(url).await?.bytes_stream().map_err(io::Error::other).boxed();
        self.store_file(&meeting, &document.name, body).await.map_err(|error| match error {
            FileError::Incomplete | FileError::Storage | FileError::Unavailable(_) => {
                ReadError::Temporary(error.to_string())
            }
            _ => ReadError::Unusable(error.to_string()),
        })
    }

    /// Follows redirects to a successful response.
    async fn follow(&self, url: &str) -> Result<Response, ReadError> {
        let mut url = url::Url::parse(url).map_err(|error| ReadError::Unusable(error.to_string()))?;
        for _ in 0..=REDIRECTS_MAX {
            let request = self.options.client.request(Method::GET, url.clone());
            let request = request.map_err(|error| ReadError::Unusable(error.to_string()))?;
            let response = request.timeout(FETCH_TIMEOUT).send().await;
            let response =
                response.map_err(|error| ReadError::Temporary(UploadError::of(&error.without_url()).to_string()))?;
            let status = response.status();
            if status.is_success() {
                return Ok(response);
            }

            let location = if status.is_redirection() { response.headers().get(LOCATION) } else { None };
            let next = location.and_then(|location| url.join(location.to_str().ok()?).ok());
            url = next.ok_or_else(|| error_of(status))?;
        }

        Err(ReadError::Unusable(format!("more than {REDIRECTS_MAX} redirects")))
    }

    /// Records a document's file, or the reason why it has none.
    async fn deliver(&self, target: Target, outcome: Outcome) {
        let Some((meeting, document)) = self.document(&target) else { return };
        let file = match outcome {
            Ok((owner, file)) if owner == meeting.id => Ok(file),
            Ok((_, file)) => self.copy(file, &meeting, &document.name).await.map_err(|error| error.to_string()),
            Err(problem) => Err(problem),
        };

        let content = match file {
            Ok(file) => Content::File(file.id),
            Err(problem) => {
                let room = meeting.room();
                tracing::warn!(
                    room = room.as_str(),
                    name = document.name,
                    problem,
                    "slides of an application not fetched"
                );
                Content::Problem(problem.chars().take(PROBLEM_CHARS_MAX).collect())
            }
        };
        let documents = [(target.document, Document { content, ..document })].into();
        self.save(Meeting { documents, ..meeting }).await;
    }

    /// Gives a meeting its own copy of a file, since a file is readable only in its room and is deleted with that.
    async fn copy(&self, file: ChatFile, meeting: &Meeting, name: &str) -> Result<ChatFile, FileError> {
        let objects = Arc::clone(self.rooms.objects());
        let parts = stream::try_unfold((objects, file, 0), async |(objects, file, from)| {
            if from == file.bytes {
                return Ok(None);
            }
            let part = objects.read_file(&file, from).await.filter(|part| !part.bytes.is_empty());
            let bytes = part.ok_or_else(|| io::Error::other(FileError::Storage))?.bytes;
            let next = from + bytes.len() as u64;
            Ok(Some((bytes, (objects, file, next))))
        });
        self.store_file(meeting, name, parts.boxed()).await
    }
}

fn error_of(status: StatusCode) -> ReadError {
    let problem = format!("the application answered {status}");
    let is_busy = matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS);
    if status.is_server_error() || is_busy { ReadError::Temporary(problem) } else { ReadError::Refused(problem) }
}

fn age_ms(since_ms: i64, now_ms: i64) -> u64 {
    u64::try_from(now_ms - since_ms).unwrap_or_default()
}
