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

use crate::cli::args::{Common, DemoArgs, ProviderKind};
use crate::cli::console::{can_record, recording_file};
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::open::Console;
use crate::shell::recording::RecordingFile;
use crate::shell::{open, terminal};
use config::settings;
use console::ui::Look;
use console::world::lesson::Practice;
use console::world::team::Team;
use console::world::{Acting, SecondOperator, Setup};
use demo::incident::Incident;
use demo::provider::{Keys, ProviderFeatures};
use demo::world::{self, SecondOperator as SecondOperatorFile, World, WorldOptions};
use engine::account::{self, Account};
use engine::clock;
use engine::live::{Cadence, Reconciler};
use engine::observer::Observer;
use engine::sources::Sources;
use monitor::alarm::{self, Level};
use payments::environment::{Environment, EnvironmentKind};
use payments::ids::{Operator, ProviderName};
use payments::policy::{Context, Policy};
use payments::time::Seconds;
use pgconnect::Variable;
use provider::{HttpProvider, Limits};
use store::options::StoreOptions;
use store::postgres::PgStore;

mod drill;
mod join;
pub mod lab;

pub use drill::{offered, practice};

/// Without a terminal: the interval between two status lines, and the most that are printed.
const STATUS_EVERY: Duration = Duration::from_secs(5);
const MOST_STATUS_LINES: usize = 24;

const DRILLS: &str =
    "The demo's data is temporary. To practise with a coach, type :learn for the drills.";

/// The demo in which nothing goes wrong.
const CALM: &str = "calm";

/// The default incident.
const FIRST: &str = "oom-kill";

/// Runs an incident until the user quits. Reads no configuration and no database address.
pub async fn run(
    args: &DemoArgs,
    common: &Common,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if args.list {
        for incident in demo::incident::ALL {
            out.line(&format!("{:<18} {}", incident.name, incident.sentence));
        }
        return Ok(ExitCode::Ok);
    }
    if let Some(directory) = &args.join {
        return Box::pin(join::run(directory, common, variable)).await;
    }
    let incident = demo::incident::find(
        args.drill
            .as_deref()
            .or(args.incident.as_deref())
            .unwrap_or(FIRST),
    )?;
    let look = settings::look(&common.overrides(), None, variable)?;
    let record = common.record.as_deref();
    can_record(record)?;
    let terminal = std::io::stdout().is_terminal() && !terminal::is_dumb();
    if args.drill.is_some() && !terminal {
        return Err(Failure::not_known(
            "A drill runs in the console, so it needs a terminal.",
        ));
    }
    drill::can_debrief(args.debrief.as_deref())?;
    let practice = practice(args.drill.as_ref().map(|_| incident));
    let seat = Seat {
        operator: settings::operator(variable),
        look,
        poll: common.poll,
        practice,
    };
    let demo = Demo::start(args, incident, seat).await?;
    out.line(&demo.greeting());
    if !terminal {
        Box::pin(demo.headless(incident, out)).await?;
        out.line(&format!(
            "In a terminal, unstuck demo opens the console, and unstuck demo --drill {} adds a coach.",
            incident.name
        ));
        return Ok(ExitCode::Ok);
    }
    // The file is created only now, so that a demo that fails to start leaves no empty file.
    let recording = recording_file(record)?;
    let debrief = Box::pin(demo.open(recording)).await?;
    Ok(debrief.map_or(ExitCode::Ok, |debrief| {
        drill::print(&debrief, args.debrief.as_ref(), out)
    }))
}

/// Returns the demo's policy. It uses seconds where production uses minutes, to keep drills short.
pub fn lab_policy() -> Policy {
    demo::policy::policy()
}

/// A running demo and its console.
struct Demo {
    // Dropped first, so that nobody can join a demo that is shutting down.
    _second: SecondOperatorFile,
    world: World,
    console: Console,
}

impl Demo {
    async fn start(
        args: &DemoArgs,
        incident: &'static Incident,
        seat: Seat,
    ) -> Result<Self, Failure> {
        let provider = match args.provider {
            ProviderKind::Full => ProviderFeatures::default(),
            ProviderKind::NoKeys => ProviderFeatures::without_keys(),
            ProviderKind::NoLookup => ProviderFeatures::without_lookup(),
        };
        let options = WorldOptions {
            seed: args.seed,
            provider,
            ..WorldOptions::demo(incident)
        };
        let world = Box::pin(World::start(options)).await?;
        let second = world.invite_approver(seat.operator.as_str())?;
        let join = format!(
            "{} demo --join {}",
            program(),
            quoted(&second.directory().to_string_lossy())
        );
        let store = StoreOptions::new(world.console_options());
        let console = seat.console(
            store,
            world.provider_url(),
            provider.keys,
            SecondOperator::Free(join),
        )?;
        Ok(Self {
            _second: second,
            world,
            console,
        })
    }

    /// Says which server the demo uses, and that its data is temporary.
    fn greeting(&self) -> String {
        format!(
            "{}. The demo's data is temporary and is removed when you quit.",
            self.world.source()
        )
    }

    /// Opens the console and runs it until the user quits. Returns the debrief if it was a drill.
    async fn open(self, recording: Option<RecordingFile>) -> Result<Option<String>, Failure> {
        let greeting = match self.console.setup.practice.lesson {
            Some(_) => self.greeting(),
            None => DRILLS.to_owned(),
        };
        let left = open::open(vec![self.console], Some(greeting), recording).await;
        let debrief = left
            .as_ref()
            .ok()
            .and_then(|models| drill::after(models.first()?, &self.world));
        self.world.shutdown().await?;
        left?;
        Ok(debrief)
    }

    /// Runs the incident without a terminal, and prints a `check` line every few seconds until one
    /// shows it.
    async fn headless(self, incident: &Incident, out: &mut Out<'_>) -> Result<(), Failure> {
        let Console {
            observer, setup, ..
        } = &self.console;
        let store = observer.store();
        store.connect().await?;
        for _ in 0..MOST_STATUS_LINES {
            clock::pause(STATUS_EVERY).await;
            let snapshot = match store.poll().await {
                Ok(snapshot) => snapshot,
                Err(error) => {
                    out.line(&format!("NOT KNOWN: {error}."));
                    continue;
                }
            };
            let assessment = alarm::assess(&snapshot, &setup.normals);
            out.line(&alarm::check_line(&assessment, snapshot.db_now));
            let has_shown = matches!(assessment.level, Level::Critical | Level::Caution);
            if has_shown || (incident.name == CALM && assessment.level == Level::Ok) {
                break;
            }
        }
        Ok(self.world.shutdown().await?)
    }
}

/// The operator and display settings of a demo console.
struct Seat {
    operator: Operator,
    look: Look,
    /// The seconds between polls, if `--poll` was given.
    poll: Option<u64>,
    practice: Practice,
}

impl Seat {
    /// Builds a console for the demo. `keys` says whether its provider honours idempotency keys.
    fn console(
        self,
        mut store: StoreOptions,
        provider_url: String,
        keys: Keys,
        second: SecondOperator,
    ) -> Result<Console, Failure> {
        let name = ProviderName::new(demo::service::PROVIDER);
        let adapter = provider::built_in("lab").ok_or_else(|| {
            Failure::not_known("The demo's provider adapter is missing from this build.")
        })?;
        let mut adapter = adapter.named(name.clone()).at(provider_url);
        if keys == Keys::Ignored {
            adapter.terms.key_retention = None;
        }
        let provider = HttpProvider::open(adapter, &|_| None, Limits::default())?;
        let environment = Environment {
            name: world::ENVIRONMENT.to_owned(),
            kind: EnvironmentKind::Demo,
        };
        store.policy = lab_policy();
        store.environment = Some(environment.clone());
        let context = Context {
            environment,
            operator: self.operator,
            role: String::new(),
            policy: lab_policy(),
            terms: [(name, provider.terms())].into_iter().collect(),
        };
        let setup = Setup {
            context,
            acting: Acting::On,
            look: self.look,
            poll_every: self.poll.map_or(settings::POLL, Seconds),
            normals: BTreeMap::new(),
            second,
            practice: self.practice,
            team: Team::default(),
        };
        let provider = Arc::new(provider);
        let store = Arc::new(PgStore::new(store));
        let mut sources = Sources::default();
        let in_memory = account::Setup::in_memory(provider, world::ENVIRONMENT, Arc::clone(&store));
        let account = Account::new(in_memory);
        if account.provider().lists_by_time() {
            let reconciler = Reconciler::new(Arc::clone(&account), Cadence::Continuous);
            sources.live.subscriptions = reconciler.start();
        }
        Ok(Console {
            setup,
            providers: vec![account],
            observer: Observer::new(store, sources),
        })
    }
}

/// Returns the command that starts this binary from another terminal.
fn program() -> String {
    std::env::current_exe().map_or_else(
        |_| "unstuck".to_owned(),
        |path| quoted(&path.to_string_lossy()).into_owned(),
    )
}

/// Quotes a word for a shell, if necessary.
fn quoted(word: &str) -> Cow<'_, str> {
    shlex::try_quote(word).unwrap_or(Cow::Borrowed(word))
}
