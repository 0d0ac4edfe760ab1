//! `unstuck demo [INCIDENT]`: runs a payment service and the console on a temporary PostgreSQL
//! server.
//!
//! It needs no installation and leaves nothing behind. Without a terminal, it prints `check` lines
//! until the incident shows.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::sync::Arc;
use std::time::Duration;

use crate::cli::args::{CommonArgs, DemoArgs, DemoProviderKind};
use crate::cli::console::{check_recording_possible, create_recording_file};
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::open::ConsoleSetupAndConnections;
use crate::shell::recording::RecordingFile;
use crate::shell::{open, terminal};
use approver::SimulatedApprover;
use config::settings;
use console::data::lesson::PracticeDrillCatalogue;
use console::data::{ApproverConsoleAvailability, ConsoleSettings, WriteMode};
use console::ui::Appearance;
use controls::team::TeamSettings;
use demo::incident::Incident;
use demo::provider::{IdempotencySupport, ProviderFeatures};
use demo::world::{
    self, ApproverInvitation as SecondOperatorFile, DemoEnvironment, DemoEnvironmentOptions, Pace,
};
use document::Document;
use engine::account;
use engine::account::ProviderAccountContext;
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::service_store::ServiceStore;
use engine::watch::observer::Observer;
use engine::watch::rule_checker::{RuleChecker, RunKind};
use engine::watch::sources::ExternalDataSources;
use monitor::alarm::{self, Level};
use payments::environment::{Environment, EnvironmentKind};
use payments::ids::{Operator, ProviderName};
use payments::policy::{OperatorContext, Policy};
use payments::time::Seconds;
use pgconnect::EnvVarReader;
use provider::{HttpProvider, ProviderRequestLimits};
use store::options::StoreOptions;

mod approver;
mod drill;
mod join;
pub mod lab;
mod link;

pub(crate) use drill::available_drills;
pub use drill::build_drill_catalogue;

/// The interval between two status lines when the demo runs without a terminal. `MAX_STATUS_LINES` limits how many are
/// printed.
const STATUS_LINE_INTERVAL: Duration = Duration::from_secs(5);
const MAX_STATUS_LINES: usize = 24;

/// How often the demo's console compares the provider's charges with the payments.
const COMPARISON_INTERVAL: Seconds = Seconds(10);

const DRILLS_HINT_MESSAGE: &str =
    "This is a simulation. Follow \"Next\", or type :learn for coached drills.";

const COACH_HINT_MESSAGE: &str = "This is a simulation. The line COACH names each step.";

/// The name of the demo scenario in which nothing goes wrong.
const HEALTHY_SCENARIO_NAME: &str = "calm";

/// The default incident.
const DEFAULT_INCIDENT: &str = "pod-crash";

/// Runs an incident until the user quits. Reads no configuration and no database address.
pub async fn run(
    args: &DemoArgs,
    common: &CommonArgs,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if args.list {
        for incident in demo::incident::ALL_INCIDENTS {
            out.print_line(&format!("{:<18} {}", incident.name, incident.sentence));
        }
        return Ok(ExitCode::Ok);
    }
    if let Some(directory) = &args.join {
        return Box::pin(join::run(directory, common, variable)).await;
    }
    let incident = demo::incident::find_incident_by_name(
        args.drill
            .as_deref()
            .or(args.incident.as_deref())
            .unwrap_or(DEFAULT_INCIDENT),
    )?;
    let look = settings::resolve_theme_and_charset(&common.config_overrides(), None, variable)?;
    let record = common.record.as_deref();
    check_recording_possible(record)?;
    let terminal = std::io::stdout().is_terminal() && !terminal::is_dumb_terminal();
    if args.drill.is_some() && !terminal {
        return Err(Failure::with_not_known_exit_code(
            "A drill runs in the console, so it needs a terminal.",
        ));
    }
    drill::check_debrief_file_is_new(args.debrief.as_deref())?;
    let practice = build_drill_catalogue(args.drill.as_ref().map(|_| incident));
    let seat = DemoConsoleSettings {
        operator: settings::resolve_operator_name(variable),
        look,
        poll: common.poll,
        practice,
    };
    let demo = with_progress(Demo::start(args, incident, seat), out).await?;
    out.print_line(&demo.greeting());
    if !terminal {
        Box::pin(demo.run_headless(incident, out)).await?;
        out.print_line(&format!(
            "In a terminal, unstuck demo opens the console, and unstuck demo --drill {} adds a coach.",
            incident.name
        ));
        return Ok(ExitCode::Ok);
    }
    // The file is created only now, so that a demo that fails to start leaves no empty file.
    let recording = create_recording_file(record)?;
    let debrief = Box::pin(demo.run_console(recording)).await?;
    Ok(debrief.map_or(ExitCode::Ok, |debrief| {
        drill::print_debrief(&debrief, args.debrief.as_ref(), out)
    }))
}

/// Returns the demo's policy. It uses seconds where production uses minutes, to keep drills short.
pub fn demo_policy() -> Policy {
    demo::policy::demo_recovery_policy()
}

/// A running demo and its console.
struct Demo {
    // Dropped first, so that nobody can join a demo that is shutting down.
    _second: SecondOperatorFile,
    world: DemoEnvironment,
    console: ConsoleSetupAndConnections,
    approver: SimulatedApprover,
}

impl Demo {
    async fn start(
        args: &DemoArgs,
        incident: &'static Incident,
        seat: DemoConsoleSettings,
    ) -> Result<Self, Failure> {
        let provider = match args.provider {
            DemoProviderKind::Full => ProviderFeatures::default(),
            DemoProviderKind::NoKeys => ProviderFeatures::without_idempotency_keys(),
            DemoProviderKind::NoLookup => ProviderFeatures::with_id_lookup_only(),
        };
        let defaults = match args.drill {
            Some(_) => DemoEnvironmentOptions::for_drill(incident),
            None => DemoEnvironmentOptions::for_demo_command(incident),
        };
        let options = DemoEnvironmentOptions {
            seed: args.seed,
            provider,
            ..defaults
        };
        let world = Box::pin(DemoEnvironment::start(options)).await?;
        if world.options().pace == Pace::AlreadyHappened {
            world.wait_until_incident_set_up().await?;
        }
        let second = world.invite_approver(seat.operator.as_str())?;
        let join = format!(
            "{} demo --join {}",
            current_program_command(),
            quote_for_shell(&second.join_file_directory().to_string_lossy())
        );
        let store = StoreOptions::new(world.operator_connect_options());
        let console = seat.build_console(
            store,
            world.provider_url(),
            provider.keys,
            ApproverConsoleAvailability::Free(join),
        )?;
        let (store, account) = connect(
            StoreOptions::new(world.approver_connect_options()),
            world.provider_url(),
            provider.keys,
        )?;
        let context = OperatorContext {
            operator: Operator::new(approver::NAME),
            ..console.setup.context.clone()
        };
        Ok(Self {
            _second: second,
            approver: SimulatedApprover {
                store,
                account,
                context,
            },
            world,
            console,
        })
    }

    /// Says which server the demo uses, and that its data is temporary.
    fn greeting(&self) -> String {
        format!(
            "{}. The demo's data is temporary and is removed when you quit.",
            self.world.postgres_server_source()
        )
    }

    /// Opens the console and runs it until the user quits. Returns the debrief if it was a drill.
    async fn run_console(
        self,
        recording: Option<RecordingFile>,
    ) -> Result<Option<Document>, Failure> {
        let greeting = match self.console.setup.practice.lesson {
            Some(_) => COACH_HINT_MESSAGE,
            None => DRILLS_HINT_MESSAGE,
        }
        .to_owned();
        let link = link::connect(&self.world, &self.approver);
        let left =
            open::run_consoles(vec![self.console], Some(greeting), Some(link), recording).await;
        let debrief = left
            .as_ref()
            .ok()
            .and_then(|models| drill::build_debrief(models.first()?, &self.world));
        self.world.shutdown().await?;
        left?;
        Ok(debrief)
    }

    /// Runs the simulated incident without a terminal, and prints a `check` status line every few seconds until one
    /// shows the incident.
    async fn run_headless(self, incident: &Incident, out: &mut Out<'_>) -> Result<(), Failure> {
        let ConsoleSetupAndConnections {
            observer, setup, ..
        } = &self.console;
        let store = observer.store();
        store.connect().await?;
        let rules = RuleChecker::default();
        for _ in 0..MAX_STATUS_LINES {
            clock::sleep_for(STATUS_LINE_INTERVAL).await;
            let mut snapshot = match store.poll().await {
                Ok(snapshot) => snapshot,
                Err(error) => {
                    out.print_line(&format!("NOT KNOWN: {error}."));
                    continue;
                }
            };
            Box::pin(rules.run(store, &snapshot, RunKind::Command)).await;
            rules.add_to_snapshot(store, &mut snapshot);
            let assessment = alarm::compute_alarms_for_snapshot(&snapshot, &setup.normals);
            out.print_line(&alarm::check_command_status_line(
                &assessment,
                snapshot.db_now,
            ));
            let has_shown = matches!(assessment.level, Level::Critical | Level::Caution);
            if has_shown
                || (incident.name == HEALTHY_SCENARIO_NAME && assessment.level == Level::Ok)
            {
                break;
            }
        }
        Ok(self.world.shutdown().await?)
    }
}

/// The operator and display settings of a demo console.
struct DemoConsoleSettings {
    operator: Operator,
    look: Appearance,
    /// The seconds between polls, if `--poll` was given.
    poll: Option<u64>,
    practice: PracticeDrillCatalogue,
}

impl DemoConsoleSettings {
    /// Builds a console for the demo. `keys` says whether its provider honours idempotency keys.
    fn build_console(
        self,
        store: StoreOptions,
        provider_url: String,
        keys: IdempotencySupport,
        second: ApproverConsoleAvailability,
    ) -> Result<ConsoleSetupAndConnections, Failure> {
        let (store, account) = connect(store, provider_url, keys)?;
        let context = OperatorContext {
            environment: environment(),
            operator: self.operator,
            role: String::new(),
            policy: demo_policy(),
            terms: [(
                account.name().clone(),
                account.provider().key_retention_and_delays(),
            )]
            .into_iter()
            .collect(),
        };
        let setup = ConsoleSettings {
            context,
            acting: WriteMode::On,
            look: self.look,
            poll_every: self.poll.map_or(settings::DEFAULT_POLL_INTERVAL, Seconds),
            normals: BTreeMap::new(),
            second,
            practice: self.practice,
            team: TeamSettings::default(),
        };
        let mut sources = ExternalDataSources::default();
        if account.provider().can_list_charges_by_time() {
            let reconciler =
                Reconciler::new(Arc::clone(&account), ReconciliationRunMode::Continuous);
            sources.live.subscriptions = reconciler.start();
        }
        Ok(ConsoleSetupAndConnections {
            setup,
            providers: vec![account],
            observer: Observer::new(store, sources),
        })
    }
}

fn environment() -> Environment {
    Environment {
        name: world::DEMO_ENVIRONMENT_NAME.to_owned(),
        kind: EnvironmentKind::Demo,
    }
}

/// Returns one person's way to the demo's database and to its provider.
fn connect(
    mut store: StoreOptions,
    provider_url: String,
    keys: IdempotencySupport,
) -> Result<(Arc<ServiceStore>, Arc<ProviderAccountContext>), Failure> {
    let name = ProviderName::new(demo::service::DEMO_PROVIDER_NAME);
    let adapter = provider::built_in_adapter("lab").ok_or_else(|| {
        Failure::with_not_known_exit_code("The demo's provider adapter is missing from this build.")
    })?;
    let mut adapter = adapter
        .with_provider_name(name)
        .with_base_address(provider_url);
    if keys == IdempotencySupport::Ignored {
        adapter.terms.key_retention = None;
    }
    let provider = HttpProvider::open(adapter, &|_| None, ProviderRequestLimits::default())?;

    store.policy = Policy {
        compare_every: COMPARISON_INTERVAL,
        ..demo_policy()
    };
    store.environment = Some(environment());
    let store = Arc::new(ServiceStore::new(store));
    let in_memory = account::ProviderAccountSetup::in_memory(
        Arc::new(provider),
        world::DEMO_ENVIRONMENT_NAME,
        Arc::clone(&store),
    );
    Ok((store, ProviderAccountContext::new(in_memory)))
}

/// Waits for the demo to start. A terminal is shown what takes the time.
async fn with_progress<T>(starting: impl Future<Output = T>, out: &mut Out<'_>) -> T {
    out.show_activity("Starting a temporary PostgreSQL server, a shop and its provider");
    let started = Box::pin(starting).await;
    out.clear_progress();
    started
}

/// Returns the command that starts this binary from another terminal.
fn current_program_command() -> String {
    std::env::current_exe().map_or_else(
        |_| "unstuck".to_owned(),
        |path| quote_for_shell(&path.to_string_lossy()).into_owned(),
    )
}

/// Quotes a word for a shell, if necessary.
fn quote_for_shell(word: &str) -> Cow<'_, str> {
    shlex::try_quote(word).unwrap_or(Cow::Borrowed(word))
}
