//! The tests of this crate, in one binary.

#[cfg(test)]
mod counting;
#[cfg(test)]
mod following;
#[cfg(test)]
mod lines;
#[cfg(test)]
mod prometheus;
#[cfg(test)]
mod support;
