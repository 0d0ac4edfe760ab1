//! The replies to customers, with one file for each language. A team can replace them;
//! `replies/en.toml` explains the format.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use strum::VariantArray;

use super::frame::{Closing, Frame, Opening};
use crate::zone::{ShopTimeZone, shop_local_time};
use payments::money::Money;
use payments::time::Instant;
use safetext::safe_text;

/// The built-in files of customer replies, by language code. The first is the default.
const BUILT_IN_LANGUAGE_FILES: &[(&str, &str)] = &[
    ("en", include_str!("../../replies/en.toml")),
    ("vi", include_str!("../../replies/vi.toml")),
];

/// The kind of reply, independent of language.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, VariantArray, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(super) enum CustomerReplyKind {
    Once,
    InParts,
    Hold,
    Declined,
    Refunded,
    Refunding,
    PartBack,
    AllBack,
    ShownTwice,
    Twice,
    TwiceRefunded,
    Nothing,
    AllDeclined,
    DeclinedSoFar,
    NotCompleted,
    OnlyHeld,
    NotFinal,
    TwoOrders,
    RepeatedOrder,
    PaidNotShown,
    Found,
    FoundRefunded,
    NoneFound,
    SeveralFound,
    Checking,
}

/// The texts that a file may lack, each with the text that is used in its place.
const STAND_INS: [(CustomerReplyKind, CustomerReplyKind); 12] = [
    (CustomerReplyKind::SeveralFound, CustomerReplyKind::Checking),
    (CustomerReplyKind::NoneFound, CustomerReplyKind::Checking),
    (
        CustomerReplyKind::FoundRefunded,
        CustomerReplyKind::Checking,
    ),
    (CustomerReplyKind::InParts, CustomerReplyKind::Once),
    (CustomerReplyKind::AllDeclined, CustomerReplyKind::Nothing),
    (
        CustomerReplyKind::DeclinedSoFar,
        CustomerReplyKind::Checking,
    ),
    (CustomerReplyKind::NotCompleted, CustomerReplyKind::Checking),
    (CustomerReplyKind::OnlyHeld, CustomerReplyKind::Checking),
    (CustomerReplyKind::NotFinal, CustomerReplyKind::Checking),
    (CustomerReplyKind::Found, CustomerReplyKind::Checking),
    (
        CustomerReplyKind::TwiceRefunded,
        CustomerReplyKind::Refunded,
    ),
    // The text `two_orders` would deny that the orders are one purchase.
    (
        CustomerReplyKind::RepeatedOrder,
        CustomerReplyKind::Checking,
    ),
];

/// What a text may name. The fields have the names of their placeholders.
#[derive(Debug, Default)]
pub(super) struct ReplyValues {
    pub amount: Option<String>,
    pub date: Option<String>,
    pub refund_date: Option<String>,
    pub orders: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplyLanguage {
    #[serde(skip)]
    code: String,
    pub name: String,
    date: String,
    amount: String,
    thousands: String,
    decimal: String,
    texts: BTreeMap<CustomerReplyKind, String>,
    /// A file of an earlier release has neither these nor closings, and its texts stand alone.
    #[serde(default)]
    openings: BTreeMap<Opening, String>,
    #[serde(default)]
    closings: BTreeMap<Closing, String>,
}

impl ReplyLanguage {
    fn parse(code: &str, file: &str) -> Result<Self, String> {
        let language = Self {
            code: code.to_owned(),
            ..toml::from_str(file).map_err(|why| why.to_string())?
        };
        language
            .format_date(Instant::UNIX_EPOCH, None)
            .ok_or("`date` is not a valid date format. Use one such as \"%-d %B %Y\"")?;
        if !language.amount.contains("{number}")
            || !language.amount.contains("{currency}")
            || language.decimal.is_empty()
        {
            return Err(
                "`amount` must contain {number} and {currency}, and `decimal` must not be empty"
                    .to_owned(),
            );
        }
        for message in CustomerReplyKind::VARIANTS {
            let message = language.kind_or_stand_in(*message);
            let values = ReplyValues {
                amount: Some(language.format_money(&Money::new(1, "EUR"))),
                date: language.format_date(Instant::UNIX_EPOCH, None),
                refund_date: language.format_date(Instant::UNIX_EPOCH, None),
                orders: Some("1".to_owned()),
            };
            let full = language.render_reply(message, values);
            let bare = language.render_reply(message, ReplyValues::default());
            if bare.trim().is_empty() || (bare + &full).contains(['{', '}', '[', ']']) {
                return Err(format!(
                    "`texts.{message}` must have text outside [ ], and may use {{amount}}, \
                     {{date}}, {{refund_date}} and {{orders}} only inside [ ]"
                ));
            }
        }
        for (opening, text) in &language.openings {
            let filled =
                [Some("1".to_owned()), None].map(|order| fill(text, &[("{order}", order)]));
            if filled.concat().contains(['{', '}', '[', ']']) {
                return Err(format!(
                    "`openings.{opening}` may use only {{order}}, and only inside [ ]"
                ));
            }
        }
        Ok(language)
    }

    /// Returns the kind whose text is used. A file that was written for an earlier release lacks the newer texts, and
    /// an older one that is also true takes the place of each.
    pub(super) fn kind_or_stand_in(&self, kind: CustomerReplyKind) -> CustomerReplyKind {
        let stand_in = STAND_INS.iter().find(|(newer, _)| *newer == kind);
        match stand_in {
            Some((_, older)) if !self.texts.contains_key(&kind) => *older,
            Some(_) | None => kind,
        }
    }

    /// Formats a date for a reply. `UTC` in the language's date format is replaced with the name of the time zone.
    pub(super) fn format_date(&self, at: Instant, zone: Option<&ShopTimeZone>) -> Option<String> {
        let (at, name) = shop_local_time(zone, at);
        let mut day = String::new();
        write!(day, "{}", at.format(&self.date)).ok()?;
        Some(day.replace("UTC", name))
    }

    fn format_money(&self, money: &Money) -> String {
        let parts: Vec<String> = money
            .format_amount_with_separators()
            .split('.')
            .map(|part| part.replace(',', &self.thousands))
            .collect();
        self.amount
            .replace("{number}", &parts.join(&self.decimal))
            .replace("{currency}", money.currency.code())
    }

    /// Formats an amount. The parts in which it was paid follow it, because the customer's statement shows those.
    pub(super) fn format_amount(&self, sum: &Money, parts: &[Money]) -> String {
        let sum = self.format_money(sum);
        if parts.len() < 2 {
            return sum;
        }
        let parts: Vec<String> = parts.iter().map(|part| self.format_money(part)).collect();
        format!("{sum} ({})", parts.join(" + "))
    }

    pub(super) fn render_reply(&self, message: CustomerReplyKind, values: ReplyValues) -> String {
        let template = self.texts.get(&message).map_or("", String::as_str);
        fill(
            template,
            &[
                ("{amount}", values.amount),
                ("{date}", values.date),
                ("{refund_date}", values.refund_date),
                ("{orders}", values.orders),
            ],
        )
    }

    pub(super) fn put_in_frame(&self, account: &str, frame: &Frame) -> String {
        let mut sentences = Vec::new();
        if let Some(opening) = self.openings.get(&frame.opening) {
            sentences.push(fill(opening, &[("{order}", frame.order.clone())]));
        }
        sentences.push(account.to_owned());
        if let Some(closing) = frame
            .closing
            .and_then(|closing| self.closings.get(&closing))
        {
            sentences.push(fill(closing, &[]));
        }
        sentences.retain(|sentence| !sentence.is_empty());
        sentences.join(" ")
    }
}

/// Fills in a template. A part in square brackets is left out if a value in it is not known.
fn fill(template: &str, values: &[(&str, Option<String>)]) -> String {
    let (mut text, mut rest) = (String::new(), template);
    while let Some((before, inside)) = rest.split_once('[')
        && let Some((part, after)) = inside.split_once(']')
    {
        let mut named = values.iter().filter(|(name, _)| part.contains(name));
        let part = named.try_fold(part.to_owned(), |part, (name, value)| {
            Some(part.replace(name, value.as_ref()?))
        });
        (text, rest) = (text + before + &part.unwrap_or_default(), after);
    }
    safe_text(&(text + rest)).into_owned()
}

/// The languages in which a team replies to customers: the built-in ones, and its own.
#[derive(Debug, Clone)]
pub struct ReplyLanguages(Arc<Vec<ReplyLanguage>>);

impl Default for ReplyLanguages {
    fn default() -> Self {
        static SHIPPED: LazyLock<ReplyLanguages> = LazyLock::new(|| {
            ReplyLanguages(Arc::new(
                BUILT_IN_LANGUAGE_FILES
                    .iter()
                    .filter_map(|(code, file)| ReplyLanguage::parse(code, file).ok())
                    .collect(),
            ))
        });
        SHIPPED.clone()
    }
}

impl ReplyLanguages {
    /// Adds a language from its file of reply templates, or replaces the language that has the same code.
    pub fn add(&mut self, code: &str, file: &str) -> Result<(), String> {
        let (language, all) = (
            ReplyLanguage::parse(code, file)?,
            Arc::make_mut(&mut self.0),
        );
        match all.iter_mut().find(|known| known.code == code) {
            Some(known) => *known = language,
            None => all.push(language),
        }
        Ok(())
    }

    pub fn find_by_code(&self, code: &str) -> Result<&ReplyLanguage, String> {
        let codes = || {
            self.0
                .iter()
                .map(|language| language.code.as_str())
                .collect::<Vec<_>>()
                .join(", ")
        };
        self.0
            .iter()
            .find(|language| language.code == code)
            .ok_or_else(|| {
                format!(
                    "there are no replies in the language {code}. Choose one of: {}",
                    codes()
                )
            })
    }

    /// Returns the language at this position, wrapping around after the last.
    pub fn language_at_wrapped_index(&self, place: usize) -> &ReplyLanguage {
        static EMPTY_FALLBACK_LANGUAGE: LazyLock<ReplyLanguage> =
            LazyLock::new(ReplyLanguage::default);
        self.0
            .iter()
            .cycle()
            .nth(place)
            .unwrap_or(&EMPTY_FALLBACK_LANGUAGE)
    }
}
