//! What `provider` promises, seen from outside.

#[cfg(test)]
mod adapter;
#[cfg(test)]
mod address;
#[cfg(test)]
mod file;
