//! What `document` promises, seen from outside.

#[cfg(test)]
mod terminal;
#[cfg(test)]
mod ticket;
#[cfg(test)]
mod writers;
