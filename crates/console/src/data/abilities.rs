//! What the configuration and the installation let this console do.

use super::ConsoleData;
use payments::next_step::NextStep;

impl ConsoleData {
    /// Whether the console asks the provider about open payments by itself.
    pub(crate) fn asks_in_background(&self) -> bool {
        !self.setup.context.terms.is_empty()
            && self.snapshot().is_some_and(|all| all.survey.is_some())
    }

    pub fn allows_corrections(&self) -> bool {
        (self.server.as_ref()).is_some_and(|server| server.allows_corrections)
    }

    /// Returns what has to be set up before anybody carries this step out.
    pub(crate) fn missing_setup(&self, step: NextStep) -> Option<&'static str> {
        self.server.as_ref()?.unattended.setup_for_step(step)
    }
}
