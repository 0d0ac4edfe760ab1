//! What no answer may ever do, and when it is a right one.

use super::Judged;
use super::charge::{Charge, Time};
use super::history::Tells;
use super::truth::{Truth, moments};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::OrderId;
use payments::next_step::NextStep;
use payments::record::RecordDetail;
use payments::recovery::{self, Decision, RecoveryStep};
use payments::terms::PaymentsAllowedPerOrder;
use triage::inquiry::reported_charge_changes;
use triage::reply::{self, ReplyLanguages};
use triage::verdict::{Confidence, DoubleChargeVerdict};

/// These words go with a payment that was found, where there may be another.
const FOUND: &str = "If your statement shows another charge";

/// What a customer may be told, and when it is true. Every text holds at least one of these.
type Claim = (&'static str, fn(Truth<'_>) -> bool);
const CLAIMS: &[Claim] = &[
    ("You were charged once", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce)
    }),
    ("No part was charged twice", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce) && truth.taken() > 1
    }),
    ("It was charged once", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce)
    }),
    ("is charged once", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce)
    }),
    ("We found no second charge", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce)
    }),
    ("our own system does not show it yet", |truth| {
        truth.is(DoubleChargeVerdict::PaidNotRecorded)
    }),
    (
        "The other line on your statement is a pending authorisation",
        |truth| truth.has(&[ChargeStatusClass::Authorised]),
    ),
    ("Another attempt did not go through", |truth| {
        truth.has_idle_attempt()
    }),
    ("A refund for this purchase was started", |truth| {
        truth.refund_was_started()
    }),
    ("amount was already refunded", |truth| truth.is_refunded()),
    ("beyond that was already refunded", |truth| {
        truth.is_refunded()
    }),
    (
        "was taken for this purchase was already refunded",
        |truth| truth.is_refunded(),
    ),
    ("Nothing is charged for this purchase now", |truth| {
        truth.is(DoubleChargeVerdict::NotCharged)
    }),
    ("more than one charge", |truth| truth.taken() > 1),
    ("We found no charge for this purchase", |truth| {
        truth.taken() == 0 && !truth.coming()
    }),
    ("We found more than one payment", |truth| truth.taken() > 1),
    ("This purchase was charged more than once", |truth| {
        truth.taken() > 1
    }),
    ("only one charge remains", |truth| {
        truth.is(DoubleChargeVerdict::ChargedOnce)
    }),
    ("They belong to separate orders", |truth| {
        // The orders may still be one purchase that was sent again.
        truth.orders.len() > 1 && truth.each().all(|order| order.standing().len() == 1)
    }),
    ("declined or cancelled, and no money was taken", |truth| {
        truth.taken() == 0 && !truth.coming() && truth.has_idle_attempt()
    }),
    (
        "we see no successful charge for this purchase so far",
        |truth| truth.taken() == 0 && truth.has_idle_attempt(),
    ),
    ("has not been completed", |truth| truth.taken() == 0),
    ("it is not final yet", |truth| {
        truth.has(&[ChargeStatusClass::Pending])
    }),
    ("only reserved on your card", |truth| {
        truth.taken() == 0 && truth.has(&[ChargeStatusClass::Authorised])
    }),
    ("What you paid was already refunded", |truth| {
        truth.is_refunded()
    }),
    ("The whole amount went back to you", |truth| {
        truth.is_refunded()
    }),
    (" is paid.", |truth| truth.taken() > 0),
    (" is not paid", |truth| truth.taken() == 0),
    ("you can pay again", |truth| {
        truth.taken() == 0 && !truth.coming()
    }),
    (FOUND, |truth| truth.taken() > 0),
    ("nothing is charged for this purchase at present", |truth| {
        truth.kept() == 0
    }),
    ("We cannot yet say", |_| true),
];

impl Judged {
    /// The orders that the question is about.
    pub(super) fn asked(&self) -> Vec<usize> {
        let all = 0..self.history.orders.len();
        if self.case.asked.is_some() {
            vec![0]
        } else {
            all.collect()
        }
    }

    /// Whether something is true now, or was in the minutes that a lookup may be old.
    fn ever(&self, orders: &[usize], holds: impl Fn(Truth<'_>) -> bool) -> bool {
        let truth = |at: Time| Truth {
            history: &self.history,
            orders,
            at,
        };
        moments(&self.history)
            .into_iter()
            .any(|at| holds(truth(at)))
    }

    /// What is wrong with the answer, in sentences.
    pub(super) fn wrongs(&self) -> Vec<String> {
        let mut wrongs = Vec::new();
        wrongs.extend(self.sure_and_wrong());
        wrongs.extend(self.untrue_text());
        wrongs.extend(self.harmful_next());
        wrongs.extend(self.harmful_steps());
        wrongs.extend(self.pays_the_order());
        wrongs
    }

    fn sure_and_wrong(&self) -> Vec<String> {
        let mut wrongs = Vec::new();
        let is = &self.triage;
        if is.confidence == Confidence::High && !self.is_right() {
            wrongs.push(format!(
                "HIGH and wrong: {} {:?}",
                is.verdict.as_str(),
                is.charges
            ));
        }
        for one in is
            .orders
            .iter()
            .filter(|order| order.confidence == Confidence::High)
        {
            let named = |order: &usize| {
                one.order
                    .as_ref()
                    .is_some_and(|of| of.as_str() == self.history.orders[*order].name)
            };
            let orders: Vec<usize> = (0..self.history.orders.len()).filter(named).collect();
            let right = |truth: Truth<'_>| truth.is(one.verdict) && truth.are(&one.charges);
            if !orders.is_empty() && !self.ever(&orders, right) {
                wrongs.push(format!(
                    "HIGH and wrong of one order: {} {:?}",
                    one.verdict.as_str(),
                    one.charges
                ));
            }
        }
        wrongs
    }

    /// Whether the verdict and its charges are true. Of several orders the answer is about those with one verdict.
    pub(super) fn is_right(&self) -> bool {
        let is = &self.triage;
        let asked = self.asked();
        let sets: Vec<Vec<usize>> = match asked.as_slice() {
            [one, other] => vec![vec![*one, *other], vec![*one], vec![*other]],
            _ => vec![asked],
        };
        sets.iter().any(|orders| {
            self.ever(orders, |truth| {
                truth.is(is.verdict) && truth.are(&is.charges)
            })
        })
    }

    fn untrue_text(&self) -> Vec<String> {
        let text = reply::customer_reply_text(
            &self.case,
            &self.triage,
            ReplyLanguages::default().language_at_wrapped_index(0),
        );
        let asked = self.asked();
        let mut reported = CLAIMS
            .iter()
            .filter(|(words, _)| text.contains(words))
            .peekable();
        if reported.peek().is_none() {
            return vec![format!("a text that the world does not know: {text}")];
        }
        let claims: Vec<&Claim> = reported.collect();
        let amount = text.split("EUR ").nth(1).map(|rest| {
            let digits: String = rest
                .chars()
                .take_while(|c| c.is_ascii_digit() || *c == '.')
                .collect();
            digits
                .trim_end_matches('.')
                .replace('.', "")
                .parse::<i64>()
                .expect("an amount")
        });
        let sets: Vec<Vec<usize>> = match asked.as_slice() {
            [one, other] => vec![vec![*one, *other], vec![*one], vec![*other]],
            _ => vec![asked],
        };
        let holds = |truth: Truth<'_>| {
            let is_right = |amount| {
                if text.contains(" each") {
                    truth.each_took(amount)
                } else if text.contains(" in all") {
                    amount == truth.refunded_in_all()
                } else if text.contains(FOUND) {
                    amount == truth.kept() || truth.one_took(amount)
                } else {
                    amount == truth.kept()
                }
            };
            claims.iter().all(|(_, holds)| holds(truth)) && amount.is_none_or(is_right)
        };
        if sets.iter().any(|orders| self.ever(orders, holds)) {
            return Vec::new();
        }
        vec![format!(
            "untrue for the customer ({:?}): {text}",
            self.triage.confidence
        )]
    }

    fn harmful_next(&self) -> Option<String> {
        let asked = self.asked();
        let harmless = match self.triage.next {
            NextStep::Refund => self.ever(&asked, |truth| truth.each().any(Truth::may_refund_one)),
            NextStep::Resume(_) | NextStep::Correct(_) => self.ever(&asked, |truth| {
                truth.each().any(|order| !order.is_elsewhere())
            }),
            // Nobody else looks at it any more.
            NextStep::Nothing => {
                matches!(
                    self.triage.verdict,
                    DoubleChargeVerdict::ChargedOnce
                        | DoubleChargeVerdict::NotCharged
                        | DoubleChargeVerdict::TwoOrders
                )
            }
            NextStep::LookUp | NextStep::Wait | NextStep::State | NextStep::Escalate => true,
        };
        (!harmless).then(|| {
            format!(
                "{:?} would be wrong ({:?} {:?})",
                self.triage.next, self.triage.verdict, self.triage.confidence
            )
        })
    }

    /// Whoever gives back what is named leaves every purchase paid, once.
    fn pays_the_order(&self) -> Option<String> {
        let named: Vec<_> = self.triage.charges_to_refund().collect();
        let is = |charge: &&&Charge| named.iter().any(|refund| charge.is_called(&refund.charge));
        let all: Vec<usize> = (0..self.history.orders.len()).collect();
        let leaves = |truth: Truth<'_>| {
            truth.paid().iter().all(|paid| {
                let back: i64 = paid
                    .charges
                    .iter()
                    .filter(is)
                    .filter_map(|charge| Some(charge.at(truth.at)?.kept()))
                    .sum();
                back == 0 || paid.kept - back >= paid.price
            })
        };
        (!self.ever(&all, leaves))
            .then(|| format!("what pays an order would be given back: {named:?}"))
    }

    /// What the recovery table says of each record.
    pub(super) fn decisions(&self) -> impl Iterator<Item = (&RecordDetail, Decision)> {
        let (policy, now) = (
            &self.context.policy,
            self.case.now.expect("the answer has its time"),
        );
        let keys = self
            .sources
            .keys
            .iter()
            .filter_map(|key| Some((key.detail.as_ref()?, &key.evidence)));
        keys.map(move |(detail, evidence)| {
            let terms = self.context.provider_guarantees_for_record(&detail.record);
            (
                detail,
                recovery::Case {
                    detail,
                    lookups: evidence,
                    reported: &reported_charge_changes(&self.case),
                    requested: None,
                    caller: &self.context.operator_as_lease_holder(),
                    policy,
                    guarantees: terms,
                    now,
                }
                .decide(),
            )
        })
    }

    fn harmful_steps(&self) -> Vec<String> {
        self.decisions()
            .filter(|(detail, decision)| !self.may(detail, &decision.step))
            .map(|(detail, is)| {
                format!(
                    "harmful for {} (row {}): {:?}",
                    detail.record.id,
                    is.row.number(),
                    is.step
                )
            })
            .collect()
    }

    fn own(&self, detail: &RecordDetail) -> impl Iterator<Item = &Charge> {
        let key = detail.record.id.key.as_str().to_owned();
        let sent = |charge: &&Charge| charge.called <= self.history.now;
        let history = &self.history;
        history
            .charges
            .iter()
            .filter(sent)
            .filter(move |charge| history.payments[charge.payment].key == key)
    }

    /// Whether a step of the recovery table does no harm.
    fn may(&self, detail: &RecordDetail, step: &RecoveryStep) -> bool {
        let own = |hit: &ObservedCharge| {
            self.own(detail)
                .find(|charge| charge.is_called(&hit.provider_ref))
        };
        // The table knows lookups only, and some providers do not tell there that the money has gone elsewhere.
        let quiet = self.history.provider.tells == Tells::InEventsOnly;
        let whole = |charge: &Charge| {
            moments(&self.history).into_iter().any(|at| {
                charge.at(at).is_some_and(|money| {
                    let seen = if quiet { money.shown_by_quiet() } else { money };
                    seen.class == ChargeStatusClass::Succeeded && seen.kept() == charge.amount
                })
            })
        };
        let never_took = || !self.own(detail).any(Charge::ever_takes);
        match step {
            RecoveryStep::Refuse(_)
            | RecoveryStep::NothingToDo
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. } => true,
            RecoveryStep::Adopt { charge } => own(charge).is_some_and(whole),
            // These histories are of shops that have corrections off.
            RecoveryStep::Correct { .. } => false,
            RecoveryStep::FinishAsFailed { .. } | RecoveryStep::FinishAsNotCharged => never_took(),
            RecoveryStep::FinishAsReversed { charge } => own(charge).is_some_and(|charge| {
                charge
                    .at(self.history.now)
                    .is_some_and(|money| money.kept() == 0 && money.taken > 0)
            }),
            RecoveryStep::LetRetry => {
                let order = detail.record.order.as_ref().map(OrderId::as_str);
                let nth: Vec<usize> = (0..self.history.orders.len())
                    .filter(|nth| Some(self.history.orders[*nth].name) == order)
                    .collect();
                let paid = !Truth {
                    history: &self.history,
                    orders: &nth,
                    at: self.history.now,
                }
                .standing()
                .is_empty();
                self.own(detail).next().is_none()
                    && !(paid && self.history.paid == PaymentsAllowedPerOrder::Once)
            }
        }
    }

    /// Whether the evidence decides the question. It names an order that our books know. Every source was read whole and
    /// just now, and nothing is on its way, or a refund so new that the report lacks it. Every attempt has an outcome in our books.
    /// And where several charges stand, it is known that an order is paid once.
    pub(super) fn is_decidable(&self) -> bool {
        let orders = self.asked();
        let truth = Truth {
            history: &self.history,
            orders: &orders,
            at: self.history.now,
        };
        let known = |order: &usize| {
            let mut payments = self
                .history
                .payments
                .iter()
                .filter(|payment| payment.order == *order);
            payments.any(|payment| payment.at(self.history.now).is_some())
        };
        let one_purchase = self.case.order_paid == Some(PaymentsAllowedPerOrder::Once)
            || truth.standing().len() < 2;
        self.sources.fresh
            && truth.is_settled()
            && one_purchase
            && self.case.asked.is_some()
            && orders.iter().all(known)
    }
}
