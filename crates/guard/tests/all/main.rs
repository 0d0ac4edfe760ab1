//! What `guard` promises, seen from outside.

#[cfg(test)]
mod approval;
#[cfg(test)]
mod approval_retry_result;
#[cfg(test)]
mod chain;
#[cfg(test)]
mod completion;
#[cfg(test)]
mod group_plan;
#[cfg(test)]
mod plan;
#[cfg(test)]
mod plan_file;
#[cfg(test)]
mod samples;
#[cfg(test)]
mod uncharged;
