//! The last step of `init`: with the owner's address and a typed confirmation, it installs and grants.

use config::settings::Settings;
use discover::write;
use document::{Document, Text};
use mapping::finish::DirectWriteAction;
use payments::environment::{Environment, EnvironmentKind};
use payments::money::Money;
use rehearsal::history::PaymentHistorySample;
use store::options::StoreOptions;
use store::schema::install::{read_logins, stored_environment};
use store::sql::quote_identifier;

use super::ask::typed::parse_money;
use super::ask::{PromptInputReader, SKIP, parse_yes_or_no};
use super::setup::InitCommandContext;
use super::show::print_wrapped;
use crate::cli::install::{self, Grants, INSTALL_URL_VARIABLE, InstallError, Installation};
use crate::cli::out::{Failure, Out};

const WHICH_OWNER: &str = "To resume payments, the database needs schema unstuck. What is the address of the database's \
    owner, such as postgres://owner@db.example/shop? Its password is read from ~/.pgpass, and the address is not stored.";

const WHICH_APPROVER: &str = "Which database user is the approver? That is a second person, who approves large amounts, \
    corrections and statements.";

/// What is to be installed.
pub struct Request<'r> {
    pub setup: &'r InitCommandContext<'r>,
    pub config: &'r str,
    /// The database user of the console.
    pub operator: &'r str,
    pub suggested_limit: Option<&'r Money>,
}

impl Request<'_> {
    /// Returns whether the schema was installed.
    pub async fn offer(
        &self,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<bool, Failure> {
        let settings = self.setup.resolve_settings(self.config)?;
        let Some(environment) = &settings.environment else {
            return Ok(false);
        };
        let Some(owner) = Box::pin(self.ask_for_owner(&settings, answers, out)).await else {
            return Ok(false);
        };
        let grants = Grants {
            operator: Some(self.operator.to_owned()),
            approver: self.ask_for_approver(&owner, answers, out).await,
            approval_limit: self.ask_for_limit(&settings, answers, out),
        };
        let database = store::postgres::PgStore::new(owner.clone()).database_address();
        if !confirm(&database, &settings, environment, &grants, answers, out) {
            return Ok(false);
        }
        let installation = Installation {
            environment,
            owner: &owner,
            accept: &[],
            grants: &grants,
        };
        let installed = install::apply(installation, Some(&settings), self.setup.variable, out);
        Box::pin(installed)
            .await
            .map_err(InstallError::into_failure)?;
        if let Some(limit) = &grants.approval_limit {
            let config = write::set_approval_limit(self.config, limit);
            let config = config.map_err(Failure::problem_or_refusal)?;
            write::save_config_atomically(&self.setup.place, &config)?;
        }
        if let Some(approver) = &grants.approver {
            out.print(&message_for(approver, &settings, environment));
        }
        Ok(true)
    }

    async fn ask_for_owner(
        &self,
        settings: &Settings,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Option<StoreOptions> {
        let mut given = (self.setup.variable)(INSTALL_URL_VARIABLE);
        loop {
            let address = match given.take() {
                Some(address) => address,
                None => answers.prompt_user(WHICH_OWNER, SKIP, out)?,
            };
            match parse_yes_or_no(&address) {
                Some(false) => return None,
                // It would be taken for the name of a database on this machine.
                Some(true) => continue,
                None => {}
            }
            match Box::pin(self.connect(&address, settings)).await {
                Ok(owner) => return Some(owner),
                Err(why) => print_wrapped("  ", &format!("The owner's address: {why}"), out),
            }
        }
    }

    async fn connect(&self, address: &str, settings: &Settings) -> Result<StoreOptions, String> {
        let variable = |name: &str| match name {
            INSTALL_URL_VARIABLE => Some(address.to_owned()),
            other => (self.setup.variable)(other),
        };
        let options = install::owner_connection_options(Some(settings), &variable).await;
        let options = options.map_err(|why| why.to_string())?;
        let stored = stored_environment(&options).await;
        // An address that leads to another environment must not give it this one's name.
        if let Some(stored) = stored.map_err(|why| why.to_string())?
            && Some(&stored) != settings.environment.as_ref()
        {
            return Err(format!("that database is installed as {}.", stored.name));
        }
        Ok(options)
    }

    /// The users are read after each answer, because the person may have created the approver just now.
    async fn ask_for_approver(
        &self,
        owner: &StoreOptions,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Option<String> {
        loop {
            let user = answers.ask_optional(WHICH_APPROVER, out, |user| Ok(user.to_owned()))?;
            let why = match read_logins(owner).await {
                _ if user == self.operator => {
                    format!("{user} resumes payments, and nobody can approve their own.")
                }
                Ok(logins) if logins.contains(&user) => return Some(user),
                Ok(_) => format!(
                    "There is no such user. The owner can make one now, with CREATE ROLE {} LOGIN PASSWORD '...'.",
                    quote_identifier(&user)
                ),
                Err(why) => format!("The users could not be read: {why}."),
            };
            print_wrapped("  ", &format!("{why} You can also type {SKIP}."), out);
        }
    }

    fn ask_for_limit(
        &self,
        settings: &Settings,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Option<Money> {
        if settings.environment.as_ref()?.kind != EnvironmentKind::Production {
            return None;
        }
        let mut question =
            "From which amount does a payment need the approver? With \"none\", every resume does."
                .to_owned();
        let mut default = "none".to_owned();
        if let Some(limit) = self.suggested_limit {
            question = format!("{question} Nine in ten of your payments are below {limit}.");
            let limits = &settings.policy.approval_limits;
            let configured = limits.limit_for_currency(&limit.currency);
            default = configured.as_ref().unwrap_or(limit).to_string();
        }
        let currency = self.suggested_limit.map(|limit| limit.currency.code());
        answers.ask_until_valid(&question, &default, out, |reply| {
            match parse_yes_or_no(reply) {
                Some(false) => Ok(None),
                Some(true) | None => parse_money(reply, currency).map(Some),
            }
        })?
    }
}

fn address_for(user: &str, settings: &Settings) -> String {
    let address = settings.database.as_ref();
    address.map_or_else(
        |_| String::new(),
        |own| own.connection_string_for_user(user),
    )
}

/// Shows what will change, and asks for the environment's name.
fn confirm(
    database: &str,
    settings: &Settings,
    Environment { name, kind }: &Environment,
    grants: &Grants,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    let mut page = Document::default();
    page.add_section(format!("In one transaction on {database}, init will"));
    let mut add = |change: String| page.add_item("  - ", change);
    add(format!(
        "install schema unstuck with its roles, its audit log and the functions that write [finish], and name this database {name} ({})",
        kind.banner_label()
    ));
    add(
        "let those roles read the mapped tables, and those functions write the columns of [finish]"
            .to_owned(),
    );
    let steps = (settings.mapping.iter())
        .flat_map(|mapping| DirectWriteAction::OUTCOMES.map(|step| mapping.step_writes(step)));
    if steps.flatten().any(|step| step.sql.is_some()) {
        add(format!(
            "run your SQL as unstuck_sql, {}",
            install::RIGHTS_OF_SQL
        ));
    }
    for (user, right) in [
        (&grants.operator, "resume payments"),
        (&grants.approver, "approve"),
    ] {
        if let Some(user) = user {
            add(format!("let {user} {right}"));
        }
    }
    if let Some(limit) = &grants.approval_limit {
        add(format!(
            "let a payment below {limit} be resumed without approval"
        ));
    }
    if let Some(period) = settings.policy.last_send_after {
        add(format!(
            "store last_send_after, which is {}",
            payments::time::format_duration(period)
        ));
    }
    out.print(&page);
    let question = format!(
        "None of your rows changes, and unstuck install --print shows the script. Type {name} to go on."
    );
    let is_confirmed = answers.ask_until_valid(&question, "no", out, |reply| {
        if reply == name || parse_yes_or_no(reply) == Some(false) {
            return Ok(reply == name);
        }
        Err(format!("Type {name}, or no."))
    });
    is_confirmed == Some(true)
}

fn message_for(approver: &str, settings: &Settings, environment: &Environment) -> Document {
    let mut page = Document::default();
    page.add_section(format!(
        "Send this to {approver}, with the configuration file:"
    ));
    page.add_item(
        "  ",
        format!(
            "You approve resumed payments in {}. Install unstuck, save the file as ~/.config/unstuck/unstuck.toml, and set your \
             own read-only key for the provider. Then run this, and the console shows you each request.",
            environment.name
        ),
    );
    let address = address_for(approver, settings);
    let address = shlex::try_quote(&address).unwrap_or_default();
    for command in [
        &format!("export UNSTUCK_DATABASE_URL={address}"),
        "unstuck --act",
    ] {
        page.add_item("    ", Text::command(command));
    }
    page
}

/// Suggests an approval limit: a round amount that is above nine in ten of the payments in the newest payment's
/// currency.
pub fn suggest_approval_limit(history: &PaymentHistorySample) -> Option<Money> {
    let amounts = history
        .operations
        .iter()
        .filter_map(|operation| operation.detail.record.money.as_ref());
    let currency = &amounts.clone().next()?.currency;
    let mut minor: Vec<i64> = amounts
        .filter(|money| money.currency == *currency)
        .map(|money| money.minor)
        .collect();
    minor.sort_unstable();
    let usual = *minor.get(minor.len() * 9 / 10)?;
    let unit = 10_i64.pow(usual.checked_ilog10()?);
    let is_code = currency
        .code()
        .chars()
        .all(|letter| letter.is_ascii_uppercase());
    is_code.then(|| Money::new((usual / unit + 1).saturating_mul(unit), currency.code()))
}
