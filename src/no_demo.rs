//! Replaces `demo` and `lab` in a production build with a message on how to get them.

use std::future::{Ready, ready};

use console::data::lesson::PracticeDrillCatalogue;

use crate::cli::args::{CommonArgs, DemoArgs};
use crate::cli::out::{CommandResult, Failure, Out};
use pgconnect::EnvVarReader;

/// The message that says how to get a build with the demo.
const DEMO_MISSING_MESSAGE: &str = "This is a production build of unstuck, which does not include the demo. Install the package \
 unstuck-demo, or run `cargo run -- demo` in the source tree.";

/// Reports that this build has no demo.
pub fn run(
    _: &DemoArgs,
    _: &CommonArgs,
    _: EnvVarReader<'_>,
    _: &mut Out<'_>,
) -> Ready<CommandResult> {
    ready(Err(Failure::with_not_known_exit_code(DEMO_MISSING_MESSAGE)))
}

/// Returns an empty list of drills.
pub(crate) fn available_drills() -> PracticeDrillCatalogue {
    PracticeDrillCatalogue::default()
}

/// The stand-in for the `unstuck lab` command in a build without the demo. It only reports that the demo is missing.
pub mod lab {
    use super::{CommandResult, DEMO_MISSING_MESSAGE, Failure, Out, Ready, ready};
    use crate::cli::args::LabCommand;

    /// Reports that this build has no demo services to measure.
    pub fn run(_: &LabCommand, _: &mut Out<'_>) -> Ready<CommandResult> {
        ready(Err(Failure::with_not_known_exit_code(DEMO_MISSING_MESSAGE)))
    }
}
