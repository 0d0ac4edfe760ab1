//! What `store` promises, seen from outside.

#[cfg(test)]
mod discover;
