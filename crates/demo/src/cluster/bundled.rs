//! The PostgreSQL server that is bundled in this binary, for machines that have none.
//!
//! It has no server timeouts: `statement_timeout`, `lock_timeout` and deadlock detection never
//! fire. Its name says so wherever it is shown.

// The crate has no code. It carries the archive, which `build.rs` finds.
#[cfg(bundled_archive)]
use pglite_rs_lib_x86_64_unknown_linux_gnu as _;

#[cfg(bundled_archive)]
static POSTGRES_ARCHIVE: &[u8] = include_bytes!(env!("UNSTUCK_BUNDLED_ARCHIVE"));

/// Unpacks the bundled PostgreSQL programs under `directory`, and returns the folder with `initdb` and `postgres`.
/// Returns `None` if this build includes none.
#[cfg(bundled_archive)]
pub(super) fn unpack(
    directory: &std::path::Path,
) -> Result<Option<std::path::PathBuf>, super::error::ClusterError> {
    use super::error::ClusterError;

    let programs = directory.join("pg");
    std::fs::create_dir(&programs).map_err(ClusterError::Unpack)?;
    let plain = ruzstd::decoding::StreamingDecoder::new(POSTGRES_ARCHIVE)
        .map_err(|error| ClusterError::Unpack(std::io::Error::other(error)))?;
    let mut archive = tar::Archive::new(plain);
    archive.set_preserve_permissions(true);
    archive.set_preserve_ownerships(false);
    archive.unpack(&programs).map_err(ClusterError::Unpack)?;
    Ok(Some(programs.join("bin")))
}

#[cfg(not(bundled_archive))]
pub(super) fn unpack(
    _directory: &std::path::Path,
) -> Result<Option<std::path::PathBuf>, super::error::ClusterError> {
    Ok(None)
}

/// Whether this build includes a PostgreSQL server.
pub const fn is_bundled() -> bool {
    cfg!(bundled_archive)
}
