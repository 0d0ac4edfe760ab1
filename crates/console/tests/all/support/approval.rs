//! What the database does with a consent, for a model that has none: requests are kept with the record they are about.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use console::{Model, Msg, WriteMode};
use guard::approval::{
    ApprovalRequest, ApprovalRequirement, ApprovalState, ResumeRequest, ResumeRequestState,
};
use guard::plan::GuardedCallArguments;
use guard::plan_line::PlanLine;
use guard::record_history::RecordWithHistory;
use guard::server::DatabaseServerInfo;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{ApprovalId, EvidenceId, Operator, PlanHash, RecordId, ResumeId};
use payments::policy::ApprovalLimits;
use payments::time::{Instant, Now, Seconds};

use super::console::Console;
use super::samples::{facts, incident};

/// How long a request can be answered, an approval be acted on, and when the glass may be broken.
const WAITS: Seconds = Seconds(1_800);
const ACTS: Seconds = Seconds(120);
const GLASS: Seconds = Seconds(600);

/// Somebody else opens another console on the same database, with a login of their own.
pub fn log_in_as(console: &mut Console, name: &str) {
    let mut setup = console.model.data.setup.clone();
    setup.context.operator = Operator::new(name);
    setup.context.role = format!("ops_{name}");
    let role = setup.context.role.clone();
    let size = console.model.data.size;
    let histories = std::mem::take(&mut console.model.data.histories);
    console.model = Model::new(setup);
    console.model.data.histories = histories;
    console.model.data.size = size;
    console.send(Msg::Connected(Box::new(DatabaseServerInfo {
        role,
        ..facts()
    })));
    console.poll_now();
}

/// In production every amount needs a second person here.
pub fn strict(console: &mut Console) {
    console.model.data.setup.context.policy.approval_limits = ApprovalLimits::default();
}

/// Records and a time: what a new console finds.
type Database = (BTreeMap<RecordId, RecordWithHistory>, Now);

fn at((records, now): &Database, look: &str) -> Console {
    let mut console = Console::with(incident(), look, WriteMode::On);
    strict(&mut console);
    console.records = records.clone();
    console.now = *now;
    console.poll_now();
    console
}

/// dana's console after dana's lookup of the oldest record.
pub fn looked_up(look: &str) -> Console {
    static DATABASE: OnceLock<Database> = OnceLock::new();
    let database = DATABASE.get_or_init(|| {
        let mut console = Console::showing(incident());
        console.keys("2<Enter>al");
        (console.records, console.now)
    });
    at(database, look)
}

/// dana's console after a second person was asked to adopt the oldest record's charge.
pub fn asked(look: &str) -> Console {
    static DATABASE: OnceLock<Database> = OnceLock::new();
    let database = DATABASE.get_or_init(|| {
        let console = result_of_asking("dark");
        (console.records, console.now)
    });
    at(database, look)
}

/// With the phrase typed that sends the plan to a second person.
pub fn about_to_ask(look: &str) -> Console {
    let mut console = looked_up(look);
    console
        .keys("2<Enter>ar<Enter>")
        .write(REASON)
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>")
        .write(PHRASE);
    console
}

/// The result of asking.
pub fn result_of_asking(look: &str) -> Console {
    let mut console = about_to_ask(look);
    console.keys("<Enter>");
    console
}

/// lee's console in front of dana's request, after the lookup that opening it makes.
pub fn reads_it(look: &str) -> Console {
    let mut console = asked(look);
    log_in_as(&mut console, "lee");
    console.keys("8<Enter>");
    console
}

/// A request whose every text tries to be something else.
pub fn hostile_request(look: &str) -> Console {
    let mut console = asked(look);
    let evil = "\u{202e}\u{1b}]52;c;aGk=\u{7}\u{200b}yes\u{2028}done\n";
    for request in console
        .records
        .values_mut()
        .flat_map(|record_facts| &mut record_facts.approvals)
    {
        request.operator = Operator::new(format!("kim{evil}"));
        request.session_user = format!("ops{evil}");
        request.reason = evil.repeat(9);
        request.ticket = Some(evil.to_owned());
        request.action = format!("adopt{evil}");
        request.plan_hash = PlanHash::new(evil);
        if let Some(plan) = &mut request.plan {
            plan.hash = PlanHash::new(evil);
            plan.wording.will_not = evil.to_owned();
            plan.wording.relies_on = vec![evil.to_owned(); 3];
            plan.need = ApprovalRequirement::Yes(evil.to_owned());
            plan.promises.push(PlanLine::AskProvider {
                provider: evil.to_owned(),
            });
        }
    }
    log_in_as(&mut console, "lee");
    console.keys("8<Enter>");
    console
}

/// dana's plan for the same record, where somebody has refused, withdrawn or let lapse what was asked.
pub fn came_to(look: &str, state: ApprovalState) -> Console {
    let mut console = asked(look);
    let at = console.now.0;
    for record_facts in console.records.values_mut() {
        for request in &mut record_facts.approvals {
            request.state = state;
            request.decided_by = Some(Operator::new("lee"));
            request.decided_at = Some(at);
            request.decided_reason = Some("the customer says otherwise".to_owned());
        }
    }
    console.poll_now();
    console.keys("2<Enter>ar");
    console
}

/// The glass may be broken: nobody has answered for eleven minutes.
pub fn unanswered(look: &str) -> Console {
    let mut console = asked(look);
    console.wait(660);
    console.poll_now();
    console.keys("2<Enter>ar");
    console
}

/// lee has said yes, and dana is back.
pub fn approved(look: &str) -> Console {
    let mut console = reads_it(look);
    console
        .keys("A")
        .write(&format!("approve {PHRASE}"))
        .keys("<Enter>");
    log_in_as(&mut console, "dana");
    console
}

/// dana has asked to let the service retry, after two lookups that found nothing, and waits.
pub fn asked_to_retry() -> Console {
    let mut console = Console::showing(incident());
    console.provider = LookupOutcome::NotFound {
        absence: AbsenceCertainty::Consistent,
        why: "no charge with this key".into(),
    };
    console.keys("2<Enter>l");
    console.wait(310);
    console.poll_now();
    console.keys("ar<Enter>two lookups found nothing<Enter>INC-2291<Enter>");
    console.write(PHRASE).keys("<Enter>");
    console
}

/// lee types these keys at another console, while this one stays as it is until its next poll.
pub fn meanwhile_lee(console: &mut Console, keys: &str) {
    let mut lee = Console::showing(incident());
    lee.model.data.setup = console.model.data.setup.clone();
    (lee.records, lee.now) = (console.records.clone(), console.now);
    (lee.provider, lee.each) = (console.provider.clone(), console.each);
    log_in_as(&mut lee, "lee");
    lee.keys(keys);
    (console.records, console.now) = (lee.records, lee.now);
    console.poll_now();
    console.settle();
}

/// The keys with which the request for the oldest record is approved.
pub const APPROVE: &str = "8<Enter>Aapprove prod shop-eu 7Q4K91 EUR 128.40<Enter>";

/// What dana writes.
pub const REASON: &str = "lookup shows it captured once";

/// What is typed to adopt the oldest record's charge.
pub const PHRASE: &str = "prod shop-eu 7Q4K91 EUR 128.40";

/// Takes a consent that is done into the record it is about.
pub fn consented(
    record_facts: &mut RecordWithHistory,
    order: &GuardedCallArguments,
    login: &str,
    at: Instant,
) {
    match (order.action, order.request) {
        ("ask", _) => {
            let number = record_facts
                .approvals
                .first()
                .map_or(12, |newest| newest.number.0 + 1);
            record_facts.approvals.insert(
                0,
                request_of(record_facts, order, login, ApprovalId(number), at),
            );
        }
        ("withdraw", None) => {
            for resume in record_facts
                .resumes
                .iter_mut()
                .filter(|resume| Some(resume.number) == order.resume)
            {
                resume.state = ResumeRequestState::Withdrawn;
                resume.state_at = at;
            }
        }
        (word, request) => {
            for one in record_facts
                .approvals
                .iter_mut()
                .filter(|one| Some(one.number) == request)
            {
                one.state = match word {
                    "approve" => ApprovalState::Approved,
                    "refuse" => ApprovalState::Refused,
                    _ => ApprovalState::Withdrawn,
                };
                one.decided_by = Some(order.operator.clone());
                one.decided_session = Some(login.to_owned());
                one.decided_at = Some(at);
                one.decided_reason = Some(order.reason.clone()).filter(|reason| !reason.is_empty());
                one.act_until = (one.state == ApprovalState::Approved).then(|| ACTS.after(at));
            }
        }
    }
}

/// What time alone does to requests.
pub fn aged(record_facts: &mut RecordWithHistory, at: Instant) {
    for one in &mut record_facts.approvals {
        if one.state == ApprovalState::Waiting && at > one.expires_at {
            one.state = ApprovalState::Expired;
        }
        if one.state == ApprovalState::Approved && one.act_until.is_some_and(|until| at > until) {
            one.state = ApprovalState::Lapsed;
        }
    }
}

/// What was approved is handed back to the service's recoverer.
pub fn requested_retry(record_facts: &RecordWithHistory, at: Instant) -> ResumeRequest {
    let record = &record_facts.detail.record;
    let asked = record_facts
        .approvals
        .first()
        .expect("a request for approval");
    ResumeRequest {
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        number: ResumeId(
            record_facts
                .resumes
                .first()
                .map_or(7, |newest| newest.number.0 + 1),
        ),
        at,
        id: record.id.clone(),
        order: record.order.clone(),
        money: record.money.clone(),
        attempt: record.attempt.expect("an attempt"),
        version: record.version.clone(),
        plan_hash: asked.plan_hash.clone(),
        approval: Some(asked.number),
        operator: asked.operator.clone(),
        reason: asked.reason.clone(),
        ticket: asked.ticket.clone(),
        not_after: Seconds(900).after(at),
        state: ResumeRequestState::Waiting,
        state_at: at,
        worker: None,
        detail: None,
    }
}

fn request_of(
    record_facts: &RecordWithHistory,
    order: &GuardedCallArguments,
    login: &str,
    number: ApprovalId,
    at: Instant,
) -> ApprovalRequest {
    let record = &record_facts.detail.record;
    let action = order.for_action.unwrap_or_default();
    ApprovalRequest {
        number,
        at,
        action: action.to_owned(),
        id: record.id.clone(),
        order: record.order.clone(),
        money: record.money.clone(),
        operator: order.operator.clone(),
        session_user: login.to_owned(),
        reason: order.reason.clone(),
        ticket: Some(order.ticket.clone()),
        plan_hash: PlanHash::new(order.plan_hash.as_str()),
        version: order.version.clone(),
        attempt: order.attempt,
        evidence: order.evidence_id.unwrap_or(EvidenceId(0)),
        expires_at: WAITS.after(at),
        state: ApprovalState::Waiting,
        decided_by: None,
        decided_session: None,
        decided_at: None,
        decided_reason: None,
        act_until: None,
        break_glass_from: (action == "adopt").then(|| GLASS.after(at)),
        plan: order.plan.as_deref().cloned(),
    }
}
