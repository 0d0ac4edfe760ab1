//! A charge at the provider, with everything that becomes of its money.

use payments::evidence::ChargeStatusClass;

/// Seconds since the story began.
pub(super) type Time = u64;

/// What becomes of a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    Pending,
    AwaitsCustomer,
    Held,
    Released,
    Declined,
    Took(i64),
    RefundAsked,
    RefundFailed,
    Refunded(i64),
    Disputed,
    DisputeLost,
    DisputeWon,
}

#[derive(Debug, Clone)]
pub(super) struct Charge {
    pub name: String,
    /// Events and reports may call it so.
    pub alias: Option<String>,
    /// The payment of ours that it was made for.
    pub payment: usize,
    /// The key it was made with; empty when it was sent without one.
    pub key: String,
    pub amount: i64,
    /// When the service called.
    pub called: Time,
    /// From when on a lookup shows it.
    pub seen_from: Time,
    /// The first turn is when it was made.
    pub life: Vec<(Time, Turn)>,
}

/// The money of a charge at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Money {
    pub class: ChargeStatusClass,
    pub taken: i64,
    pub returned: i64,
}

impl Money {
    /// What a provider tells that speaks of refunds on their way and of disputes only in events.
    pub(super) fn shown_by_quiet(self) -> Self {
        match self.class {
            ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack => Self {
                class: ChargeStatusClass::Succeeded,
                ..self
            },
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Failed
            | ChargeStatusClass::Reversed
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised => self,
        }
    }

    /// What is with us.
    pub(super) fn kept(self) -> i64 {
        if self.class == ChargeStatusClass::ChargedBack {
            0
        } else {
            self.taken - self.returned
        }
    }
}

impl Charge {
    /// Its money at a moment; `None` before it was made.
    pub(super) fn at(&self, now: Time) -> Option<Money> {
        let mut is = None;
        for (_, turn) in self.life.iter().take_while(|(at, _)| *at <= now) {
            let Money {
                taken, returned, ..
            } = is.unwrap_or(Money {
                class: ChargeStatusClass::Unrecognised,
                taken: 0,
                returned: 0,
            });
            let refunded = |returned| {
                if returned >= taken {
                    ChargeStatusClass::Reversed
                } else {
                    ChargeStatusClass::Succeeded
                }
            };
            is = Some(match *turn {
                Turn::Pending => Money {
                    class: ChargeStatusClass::Pending,
                    taken,
                    returned,
                },
                Turn::AwaitsCustomer => Money {
                    class: ChargeStatusClass::Open,
                    taken,
                    returned,
                },
                Turn::Held => Money {
                    class: ChargeStatusClass::Authorised,
                    taken,
                    returned,
                },
                Turn::Released | Turn::Declined => Money {
                    class: ChargeStatusClass::Failed,
                    taken,
                    returned,
                },
                Turn::Took(taken) => Money {
                    class: ChargeStatusClass::Succeeded,
                    taken,
                    returned,
                },
                Turn::RefundAsked => Money {
                    class: ChargeStatusClass::Refunding,
                    taken,
                    returned,
                },
                Turn::RefundFailed | Turn::DisputeWon => Money {
                    class: refunded(returned),
                    taken,
                    returned,
                },
                Turn::Refunded(more) => Money {
                    class: refunded(returned + more),
                    taken,
                    returned: returned + more,
                },
                Turn::Disputed => Money {
                    class: ChargeStatusClass::Disputed,
                    taken,
                    returned,
                },
                Turn::DisputeLost => Money {
                    class: ChargeStatusClass::ChargedBack,
                    taken,
                    returned,
                },
            });
        }
        is
    }

    /// Whether it takes money at any time.
    pub(super) fn ever_takes(&self) -> bool {
        self.life
            .iter()
            .any(|(_, turn)| matches!(turn, Turn::Took(_)))
    }
}
