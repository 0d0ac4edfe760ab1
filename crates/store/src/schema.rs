//! Installs schema `unstuck`, and checks what is installed.

pub(crate) mod indexes;
pub mod install;
pub mod installed;
