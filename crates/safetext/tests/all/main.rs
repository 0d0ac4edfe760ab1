//! What `safetext` promises, seen from outside.

#[cfg(test)]
mod escaping;
#[cfg(test)]
mod glyphs;
#[cfg(test)]
mod markdown;
#[cfg(test)]
mod mask;
#[cfg(test)]
mod wide;
