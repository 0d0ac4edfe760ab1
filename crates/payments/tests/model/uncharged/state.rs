//! One moment of an order: its stuck record, a second key, the provider, and what the operator has begun.

use payments::evidence::ChargeStatusClass;

use crate::state::{KeyAge, Lease, Point};

/// Who has set a worker going.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Sender {
    Client,
    Command,
}

/// What a worker does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Task {
    CommitPoint(Sender),
    Call(Sender),
    Finish,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Charge {
    Declined,
    PaidBy(Sender),
}

/// The payment that the customer begins with a new key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NewKey {
    Unused,
    Open,
    /// The provider has charged, and the row is still open.
    Charged,
    Paid,
    Declined,
    /// The service took a timeout for a failure, and the call is still on its way.
    TimedOut,
    ChargedAfterTimeout,
}

impl NewKey {
    pub fn charge(self) -> Option<ChargeStatusClass> {
        match self {
            Self::Unused | Self::Open | Self::TimedOut => None,
            Self::Declined => Some(ChargeStatusClass::Failed),
            Self::Charged | Self::Paid | Self::ChargedAfterTimeout => {
                Some(ChargeStatusClass::Succeeded)
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Lookup {
    pub own: Option<ChargeStatusClass>,
    pub of_new_key: Option<ChargeStatusClass>,
}

/// The ground on which the record is marked as not charged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Mark {
    Unsent,
    Covered,
    Expired,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Plan {
    Retry,
    NotCharged(Mark),
}

/// The stored decision to retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Decision {
    None,
    Open,
    /// The command runs, and has not taken the service's lease yet.
    Started,
    StartedTwice,
}

/// The calls that are on their way to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct InFlight {
    client: bool,
    command: bool,
}

impl InFlight {
    pub const NONE: Self = Self {
        client: false,
        command: false,
    };

    pub fn of(&mut self, sender: Sender) -> &mut bool {
        match sender {
            Sender::Client => &mut self.client,
            Sender::Command => &mut self.command,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct State {
    pub point: Point,
    pub lease: Lease,
    /// The ticks since the end of the last lease or command.
    pub quiet: u8,
    pub key: KeyAge,
    pub workers: [Option<Task>; 2],
    pub in_flight: InFlight,
    /// What the provider has stored under the record's provider key.
    pub charge: Option<Charge>,
    /// The same for the other key that a faulty command sends.
    pub stray_charge: Option<Charge>,
    pub new_key: NewKey,
    /// The lookups of the previous tick and of this one.
    pub lookups: [Option<Lookup>; 2],
    pub plan: Option<Plan>,
    pub decision: Decision,
    pub mark: Option<Mark>,
    /// Whether the last command was started while the new key was still unused.
    pub started_before_new_key: bool,
}

impl State {
    pub const FIRST_REQUEST: Self = Self {
        point: Point::Created,
        lease: Lease::Worker,
        quiet: 0,
        key: KeyAge::Fresh,
        workers: [None, Some(Task::CommitPoint(Sender::Client))],
        in_flight: InFlight::NONE,
        charge: None,
        stray_charge: None,
        new_key: NewKey::Unused,
        lookups: [None; 2],
        plan: None,
        decision: Decision::None,
        mark: None,
        started_before_new_key: false,
    };

    pub fn has_worker(self) -> bool {
        self.workers != [None; 2]
    }

    pub fn own_charges(self) -> usize {
        [self.charge, self.stray_charge]
            .iter()
            .filter(|charge| matches!(charge, Some(Charge::PaidBy(_))))
            .count()
    }

    pub fn order_charges(self) -> usize {
        self.own_charges()
            + usize::from(self.new_key.charge() == Some(ChargeStatusClass::Succeeded))
    }

    pub fn has_command_charged(self) -> bool {
        [self.charge, self.stray_charge].contains(&Some(Charge::PaidBy(Sender::Command)))
    }

    pub fn denies_a_charge(self) -> bool {
        matches!(self.mark, Some(Mark::Unsent | Mark::Expired)) && self.own_charges() > 0
    }

    pub fn is_charged_twice_through_us(self) -> bool {
        let retried_beside_new_key = self.has_command_charged() && !self.started_before_new_key;
        self.own_charges() > 1
            || (self.order_charges() > 1 && (retried_beside_new_key || self.denies_a_charge()))
    }

    pub fn look_up(self) -> Lookup {
        let own = self
            .charge
            .or(self.stray_charge)
            .map(|charge| match charge {
                Charge::Declined => ChargeStatusClass::Failed,
                Charge::PaidBy(_) => ChargeStatusClass::Succeeded,
            });
        Lookup {
            own,
            of_new_key: self.new_key.charge(),
        }
    }

    /// Folds states that behave alike. Workers are interchangeable, and nothing is planned for a finished record.
    pub fn representative(mut self) -> Self {
        self.workers.sort_unstable();
        if self.point.is_done() {
            self.lookups = [None; 2];
        }
        self
    }
}
