//! The operating system account of this process, which is the operator's name if no other is set.

use nix::unistd::{Uid, User};

/// The account's name, when the system knows it.
pub fn name() -> Option<String> {
    User::from_uid(Uid::current())
        .ok()
        .flatten()
        .map(|user| user.name)
        .filter(|name| !name.trim().is_empty())
}
