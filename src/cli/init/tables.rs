//! The first half of `init`: finds the tables from the provider's charges, and proposes them again after each answer.

use config::settings::Settings;
use discover::{
    ChargeComparison, Correction, DatabaseInspector, DiscoveredDatabase, provider_section, write,
};
use document::{Document, Text, Tone};
use monitor::store_error::StoreError;
use payments::ids::ProviderRef;
use provider::{Adapter, HttpProvider, ProviderRequestLimits};

use super::ask::{self, Choice, PromptInputReader};
use super::draft::ConfigDraft;
use super::row_security;
use super::setup::InitCommandContext;
use crate::cli::out::{Failure, Out};

/// From this many paid charges on, their absence from every table says something about the database.
const CHARGES_THAT_NEED_ROWS: usize = 5;

pub struct TableSearch<'a> {
    pub inspector: DatabaseInspector<'a>,
}

impl<'a> TableSearch<'a> {
    pub fn new(inspector: DatabaseInspector<'a>) -> Self {
        Self { inspector }
    }

    pub fn has_earlier_mapping(&self) -> bool {
        self.inspector.follows_file()
    }

    /// Returns the draft of a configuration with the tables that the dashboard needs.
    pub async fn find<'s>(
        &mut self,
        setup: &'s InitCommandContext<'s>,
        settings: &Settings,
        mut answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<ConfigDraft<'s>, Failure> {
        out.show_activity("Looking for the payments");
        let mut base = setup.start.clone();
        let mut providers = settings.providers.clone();
        // Unless there is exactly one provider, the tables have to say which one to ask.
        let mut found = DiscoveredDatabase::default();
        if providers.len() != 1 {
            found = Box::pin(self.inspector.discover()).await;
        }
        if let Some(answers) = &mut answers
            && setup.parse_config(&base)?.providers.is_empty()
            && provider_section::uses_stripe(&found)
            && let Some(section) = ask::offer_to_add_stripe(answers, out)
        {
            write::append_section(&mut base, &section);
            providers = setup.parse_config(&base)?.providers;
        }
        let adapter = provider_section::choose_configured_provider(&providers, &found).cloned();
        let mut failure = None;
        if let Some(adapter) = &adapter {
            out.show_activity(&format!(
                "Looking for charges of {} in your tables",
                adapter.name
            ));
            match HttpProvider::open(
                adapter.clone(),
                setup.variable,
                ProviderRequestLimits::default(),
            ) {
                Ok(provider) => Box::pin(self.inspector.add_provider(provider)).await,
                Err(why) => failure = Some(format!("{why}. Correct that and run init again")),
            }
            found = Box::pin(self.inspector.discover()).await;
        }

        let lacks_tables = |found: &DiscoveredDatabase| {
            let proposal = &found.proposal;
            settings.mapping.is_none() && proposal.payments.is_none() && proposal.records.is_none()
        };
        if let Some(answers) = answers
            && lacks_tables(&found)
            && !found.tables.is_empty()
            && let Some(Choice::Answer(table)) = Box::pin(ask::ask_for_payments_table(
                &mut self.inspector,
                &found,
                answers,
                out,
            ))
            .await
        {
            found.answer_payments_table(Some(&table));
            Box::pin(self.inspector.revise(&mut found)).await;
        }
        if lacks_tables(&found) {
            return Err(no_table_failure(&found, adapter.as_ref()));
        }
        row_security::require_visible_rows(&self.inspector, &found, settings, out).await?;
        if let Some(why) = failure {
            found.comparison = ChargeComparison::Failed(why);
        }
        out.print(&describe(&found, adapter.as_ref()));
        found.settle();
        Ok(ConfigDraft {
            setup,
            schema: settings.mapping.as_ref().map_or_else(
                || write::schema_name_for_database(&found.database),
                |mapping| mapping.name.clone(),
            ),
            provider: adapter.map(|adapter| adapter.name.to_string()),
            found,
            base,
            providers,
            reference: None,
            ignored_tables: Vec::new(),
            undecided: (settings.mapping.as_ref())
                .map_or_default(|mapping| mapping.undecided.clone()),
            comparison_failed: false,
        })
    }

    /// Makes a person's corrections, and proposes again what follows from them. `answer` adds what only the proposal
    /// can hold, such as a reference to the orders.
    pub async fn correct(
        &mut self,
        draft: &mut ConfigDraft<'_>,
        corrections: &[Correction],
        answer: impl FnOnce(&mut DiscoveredDatabase),
    ) -> Result<(), Failure> {
        for correction in corrections {
            draft.base = write::correct(&draft.base, &draft.schema, correction)
                .map_err(|why| draft.setup.config_left_unchanged_failure(&why))?;
            draft.found.correct(correction);
        }
        answer(&mut draft.found);
        self.read_file_again(draft);
        Box::pin(self.inspector.revise(&mut draft.found)).await;
        draft.found.settle();
        Ok(())
    }

    /// Takes the draft's text, which a person has edited, as the file of an earlier run.
    pub async fn start_from_text(&mut self, draft: &mut ConfigDraft<'_>) {
        self.read_file_again(draft);
        draft.found = Box::pin(self.inspector.discover()).await;
        draft.found.settle();
    }

    /// A text from which a whole table has just been taken may have no mapping until the proposal is merged into it.
    pub fn read_file_again(&mut self, draft: &ConfigDraft<'_>) {
        let mapping = draft.setup.written_mapping(&draft.base);
        self.inspector.follow_file(mapping);
    }
}

/// Says what the charges have shown that no name says, and what could not be read.
fn describe(found: &DiscoveredDatabase, adapter: Option<&Adapter>) -> Document {
    let mut page = Document::default();
    if let Some(sentence) = adapter.and_then(|adapter| describe_comparison(found, adapter)) {
        page.add_paragraph(sentence);
    }
    for sentence in &found.evidence {
        page.add_item("  ", sentence.as_str());
    }
    for table in &found.proposal.open_tables {
        let content = table.relation.in_words();
        page.add_item(
            "  ",
            format!(
                "{} may hold your {content}, and is not mapped: {}.",
                table.name, table.evidence
            ),
        );
    }
    if found.comparison.has_charges() && !found.links.is_empty() {
        page.details(|page| {
            page.add_item(
                "  ",
                format!("The charges are linked to your rows by {}.", found.links),
            );
        });
    }
    if let Some(unread) = describe_unread(found) {
        page.add_paragraph(Text::toned(Tone::Unknown, format!("{unread} The mapping may be incomplete, so run init again when the database is less busy.")));
    }
    page
}

/// Listed charges need no sentence, since the comparison of the mapping counts them.
fn describe_comparison(found: &DiscoveredDatabase, adapter: &Adapter) -> Option<String> {
    let name = &adapter.name;
    let why = match &found.comparison {
        ChargeComparison::Listed { found: 1.., .. } => return None,
        ChargeComparison::Asked {
            found: known @ 1..,
            asked,
        } => {
            let table = &found.proposal.payments.as_ref()?.from;
            let asked = asked.len();
            return Some(format!(
                "{name} found {known} of {asked} recent paid payments of {table}."
            ));
        }
        ChargeComparison::Asked { asked, .. } => {
            let reasons = asked
                .iter()
                .map(|id| adapter.explain_unsupported_id(&ProviderRef::new(id)));
            let unsupported = reasons
                .collect::<Option<Vec<String>>>()
                .and_then(|mut all| all.pop());
            unsupported.unwrap_or_else(|| {
                format!(
                    "the provider found none of {} recent paid payments. Check that the API key is for the right account and mode",
                    asked.len()
                )
            })
        }
        ChargeComparison::Failed(why) => why.clone(),
        ChargeComparison::Listed { .. } | ChargeComparison::NoProvider => {
            "no payment has a provider id yet".to_owned()
        }
    };
    Some(format!(
        "The mapping was not checked against {name}: {}.",
        why.trim_end_matches('.')
    ))
}

fn describe_unread(found: &DiscoveredDatabase) -> Option<String> {
    let (first, error) = found.unread.first_key_value()?;
    let tables = match found.unread.len() - 1 {
        0 => first.clone(),
        more => format!("{first} and {more} more tables"),
    };
    Some(if let StoreError::TimedOut { .. } = error {
        format!("The database timed out while {tables} was read.")
    } else {
        format!("Could not read {tables}: {error}.")
    })
}

fn no_table_failure(found: &DiscoveredDatabase, adapter: Option<&Adapter>) -> Failure {
    let DiscoveredDatabase { database, all, .. } = found;
    if let Some(unread) = describe_unread(found) {
        return Failure::for_undetermined_result(format!(
            "{unread} It is not known whether {database} has a table of payments. Run init again when the database is less busy."
        ));
    }
    let check = "Check that this is the right database and that the user has SELECT on its tables (GRANT SELECT ON … TO …), \
        or run unstuck init without --yes and name the table.";
    Failure::problem_or_refusal(match (adapter, &found.comparison) {
        (
            Some(adapter),
            ChargeComparison::Listed {
                listed: listed @ CHARGES_THAT_NEED_ROWS..,
                ..
            },
        ) => format!(
            "No payment table was found in {database}: none has a row for each of {listed} recent {} charges. unstuck compares \
             charges with such rows, and cannot serve a database without them. {check}",
            adapter.name
        ),
        (Some(_), _) => format!(
            "No payment table was found in {database} among the {all} tables and views that this database user can read. {check}"
        ),
        (None, _) => format!(
            "No payment table was found in {database} among the {all} tables and views that this database user can read. With a \
             section such as [providers.stripe] in the configuration, init looks for your charges in them. {check}"
        ),
    })
}
