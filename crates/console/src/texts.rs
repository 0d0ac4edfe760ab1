//! Texts that mark a state of the console. Tests wait for these constants instead of quoting them.

pub use document::plan::steps::NEEDS_APPROVAL_NOTICE;

/// The hint that is shown after the number of characters still missing from the confirmation phrase, as in "3 more to
/// type".
pub const PHRASE_INCOMPLETE_HINT: &str = "more to type";

/// The hint that is shown when the confirmation phrase is complete, so that Enter would run the action.
pub const CONFIRMATION_PHRASE_MATCHES_HINT: &str = "matches: Enter";

/// The notice that action menus and plan dialogs show while they can still be cancelled.
pub const NOTHING_SENT_NOTICE: &str = "Nothing has been sent";

pub const PASTE_DISABLED_NOTICE: &str = "Pasting is disabled here. Type the phrase.";

pub const TYPED_TOO_FAST_NOTICE: &str = "The input was too fast to be typed";

pub const READ_ONLY_NOTICE: &str = "Read-only mode. Restart with --act to make changes.";

pub const DATABASE_LOST_BANNER: &str = "DATABASE LOST";

pub const EXPORT_IN_PROGRESS_NOTICE: &str =
    "A refund sheet or report is still being prepared. Quit again to leave without it.";

/// The first words of the notice that is shown when a provider lookup has ended.
pub const LOOK_UP_DONE_NOTICE_PREFIX: &str = "Looked up";
