//! What the console has of each key: its record, and what the provider said of it.

use super::charge::{Charge, Time};
use super::history::{Ids, Payment, Reference, SETTLE, Tells};
use super::sources::{CURRENCY, DAY, KeySeen, SCOPE, View, instant};
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{
    Attempt, EvidenceId, Holder, Key, Operator, OrderId, PaymentId, ProviderKey, ProviderName,
    ProviderRef, RecordId, Scope, Version,
};
use payments::money::Money;
use payments::record::{Lease, Record, RecordDetail, RecordStatus, RecoveryPoint, SiblingPayment};

impl View<'_> {
    pub(super) fn key(&mut self, id: RecordId) -> KeySeen {
        let now = self.history.now;
        let of_key: Vec<&Payment> = self
            .payments()
            .into_iter()
            .filter(|payment| payment.id() == id)
            .collect();
        let with_record = of_key
            .iter()
            .copied()
            .rfind(|payment| payment.has_record(now));
        let detail = with_record.map(|payment| self.detail(payment));
        let asked_about = with_record
            .or(of_key.last().copied())
            .expect("a key is of a payment");
        let evidence = self.look_ups(asked_about);
        KeySeen {
            id,
            detail,
            evidence,
        }
    }

    fn detail(&self, payment: &Payment) -> RecordDetail {
        let (history, now) = (self.history, self.history.now);
        let (status, of) = payment.at(now).expect("only payments that are there");
        let leases: Vec<_> = payment.leases.iter().filter(|(at, _)| *at <= now).collect();
        let calls: Vec<_> = payment.calls.iter().filter(|(at, _)| *at <= now).collect();
        let done = payment.done.is_some_and(|(at, _)| at <= now);
        let order = &history.orders[payment.order];
        let others = || {
            self.payments()
                .into_iter()
                .filter(|other| other.id != payment.id)
        };
        let siblings = others()
            .filter(|other| other.order == payment.order)
            .map(|other| {
                let (status, of) = other.at(now).expect("only payments that are there");
                SiblingPayment {
                    payment: PaymentId::new(other.id.as_str()),
                    status: status.clone(),
                    money: Some(Money::new(order.price, CURRENCY)),
                    provider_ref: of.map(ProviderRef::new),
                    scope: Scope::new(SCOPE),
                    key: Key::new(other.key.as_str()),
                }
            });
        let same_ref =
            |other: &&Payment| of.is_some() && other.at(now).and_then(|(_, of)| of) == of;
        let first_use = self
            .payments()
            .into_iter()
            .filter(|other| other.key == payment.key)
            .map(|other| other.made);
        RecordDetail {
            mapping: payments::terms::MappingTerms::default(),
            rows: payments::record::RowFacts::default(),
            record: Record {
                id: payment.id(),
                order: Some(OrderId::new(order.name)),
                payment: Some(PaymentId::new(payment.id.as_str())),
                status: if done {
                    RecordStatus::Done
                } else {
                    RecordStatus::Processing
                },
                payment_status: Some(status.clone()),
                recovery_point: Some(if done {
                    RecoveryPoint::Done
                } else {
                    RecoveryPoint::ProviderCalled
                }),
                lease: Lease {
                    until: leases.last().map(|(_, until)| instant(*until)),
                    holder: Some(Holder::new("pod-a")),
                },
                attempt: i64::try_from(leases.len()).ok().map(Attempt),
                provider: Some(ProviderName::new("acme")),
                provider_ref: of.map(ProviderRef::new),
                money: Some(Money::new(order.price, CURRENCY)),
                first_key_use: first_use.min().map(instant),
                service_error: None,
                created_at: instant(payment.made),
                changed_at: instant(
                    payment
                        .changes
                        .iter()
                        .map(|(at, ..)| *at)
                        .filter(|at| *at <= now)
                        .max()
                        .unwrap(),
                ),
                owner: None,
                version: Version::new("1"),
            },
            fingerprint: None,
            response_code: None,
            provider_key: calls
                .last()
                .filter(|(_, key)| !key.is_empty())
                .map(|(_, key)| ProviderKey::new(key.as_str())),
            last_attempt_at: calls.last().map(|(at, _)| instant(*at)),
            siblings: siblings.collect(),
            ref_owner: others()
                .find(same_ref)
                .map(|other| PaymentId::new(other.id.as_str())),
        }
    }

    fn look_ups(&mut self, payment: &Payment) -> Vec<Evidence> {
        let now = self.history.now;
        let times: Vec<Time> = if self.fresh {
            vec![self.dice.between(320, 1_500), self.dice.between(0, 15)]
        } else {
            let ago = [(3, 5), (3, 200), (2, 330), (2, 700), (2, 5_000), (1, DAY)];
            (0..self.dice.between(0, 3))
                .map(|_| self.dice.pick(&ago))
                .collect()
        };
        let mut all: Vec<Evidence> = times
            .into_iter()
            .filter(|ago| payment.made + ago < now)
            .zip(0_u64..)
            .map(|(ago, nth)| Evidence {
                id: Some(EvidenceId(i64::try_from((now - ago) * 10 + nth).unwrap())),
                operator: Operator::new("dana"),
                provider: ProviderName::new("acme"),
                started_at: instant(now - ago),
                outcome: self.look_up(payment, now - ago),
                steps: Vec::new(),
                disputed: None,
            })
            .collect();
        self.dice.shuffle(&mut all);
        all
    }

    /// The provider's answer about one payment at a moment.
    fn look_up(&mut self, payment: &Payment, at: Time) -> LookupOutcome {
        let provider = self.history.provider;
        let kind = if self.fresh {
            100
        } else {
            self.dice.between(0, 99)
        };
        if kind < 10 || self.outage {
            return LookupOutcome::Unreachable {
                why: "time-out".to_owned(),
                retry_after_s: None,
            };
        }
        let (index, cut) = ((10..22).contains(&kind), (22..32).contains(&kind));
        let sent = payment
            .calls
            .iter()
            .filter(|(called, _)| *called <= at)
            .map(|(_, key)| key)
            .next_back();
        let sent = sent.filter(|key| provider.keys && !key.is_empty());
        let stored = payment.at(at).and_then(|(_, of)| of);
        let name = self.history.orders[payment.order].name;
        let by_order = !cut
            && !provider.respells
            && (provider.order || provider.reference == Reference::Order);
        let fits = |charge: &&Charge| {
            let theirs = &self.history.payments[charge.payment];
            // A search index lags behind, by the settle time at most.
            let seen_from = if index {
                charge.called + SETTLE
            } else {
                charge.seen_from
            };
            seen_from <= at
                && (sent.is_some_and(|sent| *sent == charge.key)
                    || stored == Some(charge.name.as_str())
                    || (provider.reference == Reference::Payment && theirs.id == payment.id)
                    || (by_order && self.history.orders[theirs.order].name == name))
        };
        let seen: Vec<&Charge> = self.history.charges.iter().filter(fits).collect();
        let observed: Vec<ObservedCharge> = seen
            .into_iter()
            .filter_map(|charge| self.observed(charge, at))
            .collect();
        let whole = !index && !cut && (sent.is_some() || provider.reference == Reference::Payment);
        let absence = if whole {
            AbsenceCertainty::Consistent
        } else {
            AbsenceCertainty::MayHaveMissed
        };
        let unanswered = cut.then(|| "by order: time-out".to_owned());
        match (observed.is_empty(), unanswered) {
            (true, Some(why)) => LookupOutcome::Unreachable {
                why,
                retry_after_s: None,
            },
            (true, None) => LookupOutcome::NotFound {
                absence,
                why: "by key: none".to_owned(),
            },
            (false, unanswered) => LookupOutcome::Found {
                observed,
                unanswered,
                others: absence,
            },
        }
    }

    fn observed(&mut self, charge: &Charge, at: Time) -> Option<ObservedCharge> {
        let provider = self.history.provider;
        let payment = &self.history.payments[charge.payment];
        let name = self.history.orders[payment.order].name;
        let order = if provider.respells {
            format!("#{name}")
        } else {
            name.to_owned()
        };
        let money = charge.at(at)?;
        let money = if provider.tells == Tells::InEventsOnly {
            money.shown_by_quiet()
        } else {
            money
        };
        Some(ObservedCharge {
            provider_ref: ProviderRef::new(charge.name.as_str()),
            aliases: charge
                .alias
                .iter()
                .filter(|_| self.fresh || provider.ids == Ids::TwoReported)
                .map(ProviderRef::new)
                .collect(),
            reference: match provider.reference {
                Reference::Payment => Some(PaymentId::new(payment.id.as_str())),
                Reference::Order => Some(PaymentId::new(order.as_str())),
                Reference::Nothing => None,
            },
            order: provider.order.then(|| OrderId::new(order.as_str())),
            provider_key: provider
                .keys
                .then(|| ProviderKey::new(charge.key.as_str()))
                .filter(|_| !charge.key.is_empty()),
            class: money.class,
            raw: money.class.display_label().to_lowercase(),
            money: ChargeAmounts {
                amount: charge.amount,
                captured: Some(money.taken),
                refunded: Some(money.returned),
                currency: CURRENCY.to_owned(),
            },
            created_at: charge.life.first().map(|(made, _)| instant(*made)),
            mode: None,
            details: payments::evidence::ChargeDetails::default(),
        })
        .filter(|seen| seen.class != ChargeStatusClass::Unrecognised)
    }
}
