//! Texts that mark a state of the console. Tests wait for these constants instead of quoting them.

/// Follows the number of characters that the confirmation phrase still lacks.
pub const MORE_TO_TYPE: &str = "more to type";

/// Shown when the confirmation phrase is complete, and Enter would act.
pub const PHRASE_MATCHES: &str = "matches: Enter";

/// Shown in menus and plans while they can still be cancelled.
pub const NOTHING_SENT: &str = "Nothing has been sent";

/// The heading of the part of a plan that lists what it leaves alone.
pub const WILL_NOT_HAPPEN: &str = "WHAT WILL NOT HAPPEN";

pub const NO_PASTING: &str = "Pasting is disabled here. Type the phrase.";

pub const TYPED_TOO_FAST: &str = "The input was too fast to be typed";

pub const READ_ONLY: &str = "Read-only mode. Restart with --act to make changes.";

pub const DATABASE_LOST: &str = "DATABASE LOST";

pub const NEEDS_APPROVAL: &str = "This plan needs approval.";

pub const STILL_WRITING: &str =
    "A refund sheet or report is still being prepared. Quit again to leave without it.";

/// Begins the notice at the end of a look-up.
pub const LOOKED_UP: &str = "Looked up";
