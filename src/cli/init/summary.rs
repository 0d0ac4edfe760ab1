//! The last lines of `init`: what is on, what is off and why, and the one next command.

use config::settings::Settings;
use mapping::finish::DirectWriteAction;
use mapping::{Mapping, Relation};

use super::show::print_wrapped;
use crate::cli::out::Out;

/// Why a resume writes nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FinishOff {
    NoProvider,
    NoRow,
    NoExample,
    /// The service writes these tables too.
    OtherTables(Vec<String>),
    NotCompared(Vec<String>),
    /// These values and roles are neither proven nor answered.
    Unproven(Vec<String>),
    Differs,
    NotChosen,
}

impl FinishOff {
    /// A phrase that follows "because".
    pub fn reason(&self) -> String {
        match self {
            Self::NoProvider => "nothing can be rehearsed without a provider".to_owned(),
            Self::NoRow => "a stuck payment has no row that could be updated".to_owned(),
            Self::NoExample => "no paid payment shows what your service writes".to_owned(),
            Self::OtherTables(tables) => format!(
                "your service also writes {} when it finishes a payment",
                tables.join(", ")
            ),
            Self::NotCompared(tables) => format!("{} could not be compared", tables.join(", ")),
            Self::Unproven(guesses) => format!("your rows do not prove {}", guesses.join(", ")),
            Self::Differs => "no step passed the rehearsal".to_owned(),
            Self::NotChosen => "you have not turned it on".to_owned(),
        }
    }

    fn next_command(&self) -> &'static str {
        match self {
            Self::NoProvider => "unstuck init   (after you uncomment the provider section)",
            Self::Unproven(_) => "unstuck init   (it asks for that)",
            Self::NotCompared(_) => "unstuck init   (once it can read them, or to dismiss them)",
            Self::NotChosen => "unstuck init --finish",
            Self::NoRow | Self::OtherTables(_) => {
                "unstuck resume --all   (it lists what your application has to finish)"
            }
            Self::NoExample | Self::Differs => "unstuck check",
        }
    }
}

/// `install` is the command that installs this configuration, if that is still to be done.
pub fn print_summary(
    settings: &Settings,
    off: Option<&FinishOff>,
    install: Option<&str>,
    out: &mut Out<'_>,
) {
    let Some(mapping) = &settings.mapping else {
        return;
    };
    out.print_line("");
    print_wrapped("On:    ", &turned_on(settings, mapping).join(", "), out);
    if settings.providers.is_empty() {
        print_wrapped("Off:   ", "lookups, because no provider is configured", out);
    }
    if let Some(off) = off {
        print_wrapped(
            "Off:   ",
            &format!(
                "[finish], because {}. A resume writes nothing to your tables",
                off.reason()
            ),
            out,
        );
    } else if has_step(mapping, DirectWriteAction::Adopt)
        && !has_step(mapping, DirectWriteAction::Fail)
    {
        print_wrapped(
            "Off:   ",
            "marking as failed, until declined payments prove what it writes",
            out,
        );
    }
    let gaps = mapping.comparison_gaps();
    if !gaps.is_empty() {
        print_wrapped(
            "Off:   ",
            &format!(
                "checking {}, because the mapping does not have them",
                gaps.join(", ")
            ),
            out,
        );
    }
    if !mapping.not_confirmed.is_empty() {
        print_wrapped("Guess: ", &mapping.not_confirmed.join(", "), out);
    }
    let off = if settings.providers.is_empty() {
        Some(&FinishOff::NoProvider)
    } else {
        off
    };
    out.print_line(&format!(
        "Next:  {}",
        off.map(FinishOff::next_command)
            .or(install)
            .unwrap_or("unstuck")
    ));
}

fn has_step(mapping: &Mapping, step: DirectWriteAction) -> bool {
    mapping
        .finish
        .as_ref()
        .is_some_and(|finish| finish.steps.contains_key(&step))
}

fn turned_on(settings: &Settings, mapping: &Mapping) -> Vec<String> {
    let relations = [
        Relation::Payments,
        Relation::Orders,
        Relation::IdempotencyKeys,
        Relation::Refunds,
        Relation::Outbox,
    ];
    let mapped = relations
        .into_iter()
        .filter(|relation| mapping.tables.contains_key(relation));
    let mut on: Vec<String> = mapped
        .map(|relation| relation.as_str().replace('_', " "))
        .collect();
    on.extend(
        settings
            .providers
            .iter()
            .map(|provider| format!("lookups at {}", provider.name)),
    );
    for (step, name) in [
        (DirectWriteAction::Adopt, "marking as paid"),
        (DirectWriteAction::Fail, "marking as failed"),
    ] {
        if has_step(mapping, step) {
            on.push(name.to_owned());
        }
    }
    if let Some(endpoint) = mapping.resend_endpoint() {
        on.push(format!(
            "resending webhooks to {endpoint} with Stripe's CLI"
        ));
    } else if mapping
        .finish
        .as_ref()
        .is_some_and(|finish| finish.application.is_some())
    {
        on.push("finishing in your application".to_owned());
    }
    on
}
