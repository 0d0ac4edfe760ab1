//! What `triage` promises, seen from outside.

#[cfg(test)]
mod bundle;
#[cfg(test)]
mod case_file;
#[cfg(test)]
mod case_masked;
#[cfg(test)]
mod caveats;
#[cfg(test)]
mod lanes;
#[cfg(test)]
mod live;
#[cfg(test)]
mod not_queried;
#[cfg(test)]
mod order_number;
mod page;
#[cfg(test)]
mod page_svg;
#[cfg(test)]
mod reply;
#[cfg(test)]
mod search_term;
#[cfg(test)]
mod sequence;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod verdict;
