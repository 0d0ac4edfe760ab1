//! What `payments` promises, seen from outside.

#[cfg(test)]
mod balance;
mod evidence_owner;
#[cfg(test)]
mod ids;
#[cfg(test)]
mod links;
#[cfg(test)]
mod money;
#[cfg(test)]
mod policy;
#[cfg(test)]
mod pool;

#[cfg(test)]
mod recovery;
#[cfg(test)]
mod recovery_balance;
#[cfg(test)]
mod recovery_corrections;
#[cfg(test)]
mod recovery_not_found;
#[cfg(test)]
mod recovery_on_shops;
#[cfg(test)]
mod recovery_overdue;
#[cfg(test)]
mod recovery_stated;
#[cfg(test)]
mod recovery_uncharged;
#[cfg(test)]
mod spelling;
#[cfg(test)]
mod time;
