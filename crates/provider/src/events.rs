//! Reads the provider's events: those that announced charges, so that they can be sent to the application again, and
//! those that show the key of a request.

mod endpoints;
mod request_keys;
mod search;
mod stage;
mod undelivered;

use payments::evidence::EventSearch;
use payments::ids::ProviderAccount;
use payments::time::Instant;

use crate::adapter::events::EventListSettings;
use crate::adapter::template::percent_encoded;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};
use crate::response::answer::classify_response;
use crate::transport::breaker::Unanswered;
use crate::transport::get_only::{PacedRequest, ProviderHttpResponse};

pub(crate) use endpoints::{STRIPE_DESTINATIONS_PATH, STRIPE_ENDPOINTS_PATH};
pub use search::{EventQuery, EventsWanted};

/// The number of pages that are read of one list of events. What lies beyond them is not known.
pub const MAX_EVENT_PAGES: usize = 100;

/// Why a list of events or of webhook endpoints could not be read to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListNotRead {
    Forbidden,
    Failed,
}

impl From<ListNotRead> for EventSearch {
    fn from(error: ListNotRead) -> Self {
        match error {
            ListNotRead::Forbidden => Self::Forbidden,
            ListNotRead::Failed => Self::NotKnown,
        }
    }
}

impl HttpProvider {
    /// Whether this is Stripe, the only provider whose deliveries, endpoints and time limits are known.
    pub fn is_stripe(&self) -> bool {
        self.declared.is_stripe()
    }

    /// Returns the name of the environment variable that holds the API key.
    pub fn key_variable(&self) -> Option<&str> {
        Some(&self.declared.auth.as_ref()?.variable)
    }

    /// Passes each item of a list that is paged like the events to `take`.
    async fn read_whole_list(
        &self,
        settings: &EventListSettings,
        first_page: &str,
        account: Option<&ProviderAccount>,
        mut take: impl FnMut(&Json) + Send,
    ) -> Result<(), ListNotRead> {
        let mut target = first_page.to_owned();
        for _ in 0..MAX_EVENT_PAGES {
            let page = self.read_list_page(&target, account).await?;
            let Some(Json::List(items)) = page.value_at(&settings.items) else {
                return Err(ListNotRead::Failed);
            };
            items.iter().for_each(&mut take);
            if page.value_at(&settings.more) != Some(&Json::Truth(true)) {
                return Ok(());
            }
            let last = items.last().and_then(|item| text_at(item, &settings.id));
            target = with_parameter(
                first_page,
                &settings.page_parameter,
                last.ok_or(ListNotRead::Failed)?,
            );
        }
        Err(ListNotRead::Failed)
    }

    pub(crate) async fn request_list_page(
        &self,
        target: &str,
        account: Option<&ProviderAccount>,
    ) -> Result<ProviderHttpResponse, Unanswered> {
        let header = self.declared.account_header.as_ref();
        let request = PacedRequest {
            account: header.zip(account.map(ProviderAccount::as_str)),
            ..PacedRequest::for_list(target)
        };
        self.client.send(request).await
    }

    pub(crate) async fn read_list_page(
        &self,
        target: &str,
        account: Option<&ProviderAccount>,
    ) -> Result<Json, ListNotRead> {
        let reply = self.request_list_page(target, account).await;
        let reply = reply.map_err(|_| ListNotRead::Failed)?;
        if reply.status == 403 {
            return Err(ListNotRead::Forbidden);
        }
        let body = classify_response(&reply, &[], &self.declared, &self.client);
        body.ok().flatten().ok_or(ListNotRead::Failed)
    }
}

fn with_parameter(target: &str, name: &str, value: &str) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    format!("{target}{separator}{name}={}", percent_encoded(value))
}

fn text_at<'j>(json: &'j Json, at: &JsonPointer) -> Option<&'j str> {
    if let Json::Text(text) = json.value_at(at)? {
        Some(text)
    } else {
        None
    }
}

fn creation_time(event: &Json) -> Option<Instant> {
    let seconds = event
        .value_at(&JsonPointer::from_dotted("created"))?
        .scalar_text()?;
    Instant::from_timestamp(seconds.parse().ok()?, 0)
}
