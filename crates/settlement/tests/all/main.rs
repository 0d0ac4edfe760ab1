//! Tests of the public interface of `settlement`.

#[cfg(test)]
mod files;
#[cfg(test)]
mod report;
#[cfg(test)]
mod statements;
#[cfg(test)]
mod values;
