//! The file through which a second console on this machine joins a demo as the approver.
//!
//! It contains a password, so only its owner may read it. It is kept in the temporary server's
//! directory and is removed with it. With an external server it gets its own directory.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::LabError;
use crate::provider::IdempotencySupport;

const JOIN_FILE_NAME: &str = "second-seat.json";

/// An invitation for the approver's console. Dropping it deletes the file.
#[derive(Debug)]
pub struct ApproverInvitation {
    file: PathBuf,
    _own: Option<TempDir>,
}

/// The connection details that a second console needs to join a running demo as the approver.
#[derive(Debug)]
pub struct ApproverConnectionDetails {
    /// The address of the database, with the approver's database user.
    pub database: SecretString,
    /// The provider's base URL.
    pub provider: String,
    /// Whether the provider honours idempotency keys. Both consoles must assume the same.
    pub keys: IdempotencySupport,
    /// The name of the first operator. The approver must have another name.
    pub first: String,
}

/// The reason why a console cannot join a demo.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinDemoError {
    /// The directory lacks the file through which a second console joins the demo.
    #[error(
        "no demo is running in {0}. A demo ends when its first console is closed. Start one \
         with: unstuck demo"
    )]
    Gone(String),
    /// Other users may read or write the join file, or it belongs to another user.
    #[error(
        "{0} is not trusted, because it belongs to another user or other users can access \
         it. Start your own demo with: unstuck demo"
    )]
    NotYours(String),
    /// The file is not a join file, or was written by another version.
    #[error(
        "{0} was not written by this version of unstuck. Start both consoles with the same \
         binary"
    )]
    NotThisVersion(String),
}

/// The format of the join file. It omits the policy, because both consoles are the same version and
/// have it built in.
#[derive(Serialize, Deserialize)]
struct JoinFileContents {
    unstuck: String,
    database: String,
    provider: String,
    keys: IdempotencySupport,
    first: String,
}

impl ApproverInvitation {
    pub(super) fn write_join_file(
        server: Option<&Path>,
        seat: &ApproverConnectionDetails,
    ) -> Result<Self, LabError> {
        let own = match server {
            Some(_) => None,
            None => Some(tempfile::Builder::new().prefix("unstuck-seat-").tempdir()?),
        };
        let directory = server.or(own.as_ref().map(TempDir::path));
        let file = directory
            .map(|directory| directory.join(JOIN_FILE_NAME))
            .ok_or_else(|| std::io::Error::other("no directory"))?;
        let written = JoinFileContents {
            unstuck: env!("CARGO_PKG_VERSION").to_owned(),
            database: seat.database.expose_secret().to_owned(),
            provider: seat.provider.clone(),
            keys: seat.keys,
            first: seat.first.clone(),
        };
        let text = serde_json::to_vec(&written).map_err(std::io::Error::other)?;
        // `create_new` refuses a file or link that somebody else has put at this path.
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&file)?
            .write_all(&text)?;
        Ok(Self { file, _own: own })
    }

    /// The directory to pass to `unstuck demo --join`.
    pub fn join_file_directory(&self) -> &Path {
        self.file.parent().unwrap_or(&self.file)
    }
}

impl Drop for ApproverInvitation {
    fn drop(&mut self) {
        // The file is already gone if the server's directory was removed first.
        let _ = fs::remove_file(&self.file);
    }
}

impl ApproverConnectionDetails {
    /// Reads the join file in a directory.
    ///
    /// # Errors
    /// [`JoinDemoError`], whose message is meant for the user.
    pub fn read_from_directory(directory: &Path) -> Result<Self, JoinDemoError> {
        let file = directory.join(JOIN_FILE_NAME);
        let name = || file.display().to_string();
        let Ok(about) = fs::symlink_metadata(&file) else {
            return Err(JoinDemoError::Gone(directory.display().to_string()));
        };
        if !about.is_file()
            || about.uid() != nix::unistd::geteuid().as_raw()
            || about.mode() & 0o077 != 0
        {
            return Err(JoinDemoError::NotYours(name()));
        }
        let text = fs::read_to_string(&file)
            .map_err(|_| JoinDemoError::Gone(directory.display().to_string()))?;
        let written: JoinFileContents =
            serde_json::from_str(&text).map_err(|_| JoinDemoError::NotThisVersion(name()))?;
        if written.unstuck != env!("CARGO_PKG_VERSION") {
            return Err(JoinDemoError::NotThisVersion(name()));
        }
        let JoinFileContents {
            database,
            provider,
            keys,
            first,
            ..
        } = written;
        Ok(Self {
            database: SecretString::from(database),
            provider,
            keys,
            first,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn sample_approver_details() -> ApproverConnectionDetails {
        let database = SecretString::from("postgres://lee:hunter2@127.0.0.1:1/d".to_owned());
        ApproverConnectionDetails {
            database,
            provider: "http://127.0.0.1:2".to_owned(),
            keys: IdempotencySupport::Honoured,
            first: "dana".to_owned(),
        }
    }

    #[test]
    fn join_file_is_private_and_removed_on_drop() {
        let server = tempfile::tempdir().unwrap();
        for place in [Some(server.path()), None] {
            let open =
                ApproverInvitation::write_join_file(place, &sample_approver_details()).unwrap();
            let directory = open.join_file_directory().to_owned();
            let mode = fs::metadata(directory.join(JOIN_FILE_NAME))
                .unwrap()
                .permissions()
                .mode();
            assert_eq!(mode & 0o777, 0o600);
            let found = ApproverConnectionDetails::read_from_directory(&directory).unwrap();
            assert_eq!(
                (found.first.as_str(), found.database.expose_secret()),
                ("dana", sample_approver_details().database.expose_secret())
            );
            assert!(!format!("{found:?}{open:?}").contains("hunter2"));
            drop(open);
            std::assert_matches!(
                ApproverConnectionDetails::read_from_directory(&directory),
                Err(JoinDemoError::Gone(_))
            );
        }
    }

    #[test]
    fn join_file_with_loose_permissions_or_other_version_is_rejected() {
        let server = tempfile::tempdir().unwrap();
        let open =
            ApproverInvitation::write_join_file(Some(server.path()), &sample_approver_details())
                .unwrap();
        assert!(
            ApproverInvitation::write_join_file(Some(server.path()), &sample_approver_details())
                .is_err(),
            "never over a file that is there"
        );
        let file = server.path().join(JOIN_FILE_NAME);
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        std::assert_matches!(
            ApproverConnectionDetails::read_from_directory(server.path()),
            Err(JoinDemoError::NotYours(_))
        );
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        for text in [
            "",
            "{}",
            r#"{"unstuck":"0.0.0","database":"x","provider":"x","first":"x"}"#,
        ] {
            fs::write(&file, text).unwrap();
            assert!(
                matches!(
                    ApproverConnectionDetails::read_from_directory(server.path()),
                    Err(JoinDemoError::NotThisVersion(_))
                ),
                "{text}"
            );
        }
        let real = server.path().join("real");
        fs::rename(&file, &real).unwrap();
        std::os::unix::fs::symlink(&real, &file).unwrap();
        assert!(
            matches!(
                ApproverConnectionDetails::read_from_directory(server.path()),
                Err(JoinDemoError::NotYours(_))
            ),
            "a link"
        );
        drop(open);
    }
}
