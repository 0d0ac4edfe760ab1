//! The replies to customers, with one file for each language. A team can replace them;
//! `replies/en.toml` explains the format.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use strum::VariantArray;

use crate::zone::{ShopZone, local};
use payments::money::Money;
use payments::text::safe_text;
use payments::time::Instant;

/// The shipped languages, by code. The first is the default.
const FILES: &[(&str, &str)] = &[
    ("en", include_str!("../../replies/en.toml")),
    ("vi", include_str!("../../replies/vi.toml")),
];

/// The kind of reply, independent of language.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, VariantArray, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(super) enum Message {
    Once,
    Hold,
    Declined,
    Refunded,
    Refunding,
    PartBack,
    AllBack,
    ShownTwice,
    Twice,
    Nothing,
    TwoOrders,
    PaidNotShown,
    Found,
    Checking,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Language {
    #[serde(skip)]
    code: String,
    pub name: String,
    date: String,
    amount: String,
    thousands: String,
    decimal: String,
    texts: BTreeMap<Message, String>,
}

impl Language {
    fn parse(code: &str, file: &str) -> Result<Self, String> {
        let mut language = Self {
            code: code.to_owned(),
            ..toml::from_str(file).map_err(|why| why.to_string())?
        };
        // Files that were written for earlier releases lack this text.
        if let Some(checking) = language.texts.get(&Message::Checking).cloned() {
            language.texts.entry(Message::Found).or_insert(checking);
        }
        language
            .day(Instant::UNIX_EPOCH, None)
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
        for message in Message::VARIANTS {
            let full = language.say(
                *message,
                Some(Money::new(1, "EUR")),
                language.day(Instant::UNIX_EPOCH, None),
            );
            let bare = language.say(*message, None, None);
            if bare.trim().is_empty() || (bare + &full).contains(['{', '}', '[', ']']) {
                return Err(format!(
                    "`texts.{message}` must have text outside [ ], and may use {{amount}} \
                     and {{date}} only inside [ ]"
                ));
            }
        }
        Ok(language)
    }

    /// `UTC` in the format stands for the name of the zone.
    pub(super) fn day(&self, at: Instant, zone: Option<&ShopZone>) -> Option<String> {
        let (at, name) = local(zone, at);
        let mut day = String::new();
        write!(day, "{}", at.format(&self.date)).ok()?;
        Some(day.replace("UTC", name))
    }

    fn money(&self, money: &Money) -> String {
        let parts: Vec<String> = money
            .amount_grouped()
            .split('.')
            .map(|part| part.replace(',', &self.thousands))
            .collect();
        self.amount
            .replace("{number}", &parts.join(&self.decimal))
            .replace("{currency}", money.currency.code())
    }

    /// Fills in the reply's template. A part in square brackets is left out if a value in it is not
    /// known.
    pub(super) fn say(&self, message: Message, paid: Option<Money>, day: Option<String>) -> String {
        let values = [
            ("{amount}", paid.map(|paid| self.money(&paid))),
            ("{date}", day),
        ];
        let (mut description, mut rest) = (
            String::new(),
            self.texts.get(&message).map_or("", String::as_str),
        );
        while let Some((before, inside)) = rest.split_once('[')
            && let Some((part, after)) = inside.split_once(']')
        {
            let mut named = values.iter().filter(|(name, _)| part.contains(name));
            let part = named.try_fold(part.to_owned(), |part, (name, value)| {
                Some(part.replace(name, value.as_ref()?))
            });
            (description, rest) = (description + before + &part.unwrap_or_default(), after);
        }
        safe_text(&(description + rest)).into_owned()
    }
}

/// The languages in which a team answers: the shipped ones, and its own.
#[derive(Debug, Clone)]
pub struct Languages(Arc<Vec<Language>>);

impl Default for Languages {
    fn default() -> Self {
        static SHIPPED: LazyLock<Languages> = LazyLock::new(|| {
            Languages(Arc::new(
                FILES
                    .iter()
                    .filter_map(|(code, file)| Language::parse(code, file).ok())
                    .collect(),
            ))
        });
        SHIPPED.clone()
    }
}

impl Languages {
    /// Adds the language of a file, or replaces the one with its code.
    pub fn add(&mut self, code: &str, file: &str) -> Result<(), String> {
        let (language, all) = (Language::parse(code, file)?, Arc::make_mut(&mut self.0));
        match all.iter_mut().find(|known| known.code == code) {
            Some(known) => *known = language,
            None => all.push(language),
        }
        Ok(())
    }

    pub fn find(&self, code: &str) -> Result<&Language, String> {
        let codes = || {
            self.0
                .iter()
                .map(|one| one.code.as_str())
                .collect::<Vec<_>>()
                .join(", ")
        };
        self.0.iter().find(|one| one.code == code).ok_or_else(|| {
            format!(
                "there are no replies in the language {code}. Choose one of: {}",
                codes()
            )
        })
    }

    /// Returns the language at this position, wrapping around after the last.
    pub fn nth(&self, place: usize) -> &Language {
        static NONE: LazyLock<Language> = LazyLock::new(Language::default);
        self.0.iter().cycle().nth(place).unwrap_or(&NONE)
    }
}
