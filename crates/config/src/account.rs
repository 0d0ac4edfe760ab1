//! The operating system account of this process, which is the operator's name if no other is set.

use nix::unistd::{Uid, User};

/// Returns the name of this process's operating system account, if the system knows it.
pub fn current_os_user_name() -> Option<String> {
    User::from_uid(Uid::current())
        .ok()
        .flatten()
        .map(|user| user.name)
        .filter(|name| !name.trim().is_empty())
}
