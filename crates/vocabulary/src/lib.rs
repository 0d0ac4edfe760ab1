//! The one list of the words in statuses, for `init` and the rehearsal.
//!
//! Words decide only where neither rows nor charges do.

mod words;

pub use words::split_name_into_words;

/// The payment states to which a service's status values are mapped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum MappedPaymentState {
    Created,
    Open,
    Unknown,
    Succeeded,
    Refunded,
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StatusMeaning {
    Is(MappedPaymentState),
    /// The status means that the money is on hold. It counts as paid if the table has no status for a later stage, and
    /// otherwise as still open.
    Held,
    /// The status says that the payment was reversed. This counts as refunded, or as never captured if the service has
    /// no status beyond an authorisation.
    Reversed,
}

use StatusMeaning::{Held, Is, Reversed};

/// The words that give a payment status its meaning. The first list with a word of the status decides: `payment_failed`
/// is failed, and `awaiting_payment` is open.
const STATUS_WORD_MEANINGS: &[(StatusMeaning, &str)] = &[
    (
        Is(MappedPaymentState::Unknown),
        "timeout timedout unknown indeterminate uncertain ambiguous doubt indoubt inconclusive reconciling reconciliation unconfirmed unresolved desconocido unbekannt inconnu",
    ),
    (
        Is(MappedPaymentState::Refunded),
        "refund* reembols* erstattet rimborsat* rembours* estornad* devuelt* chargeback* chargedback dikembalikan iade",
    ),
    (Reversed, "reversed reversal reverse revertid*"),
    (
        Is(MappedPaymentState::Failed),
        "fail* error errored erred declin* reject* cancel* void* expir* abort* bounc* denied refus* \
         deny blocked unsuccessful exhausted dead deadletter compensated rolledback superseded terminated lapsed \
         return* abandon* invalid uncollectible insufficient fallid* rechazad* anulad* vencid* fehlgeschlagen \
         storniert abgelehnt abgebrochen abgelaufen gagal dibatalkan ditolak kadaluarsa kedaluwarsa batal echou* echec \
         annul* rifiutat* fallit* scadut* recusad* falhou falha negad* mislukt geannuleerd basarisiz iptal odrzucon* \
         anulowan* ko nok",
    ),
    (
        Is(MappedPaymentState::Open),
        "pending process processing progress wait* await* requir* need* submit* sending flight transit queue* run* start* \
         input incomplete due overdue challenge uncaptured attempted enqueued inflight inprogress compensating \
         broadcast* unpaid unsettled open initiat* prepared ready schedul* paus* hold review retry* retri* locked busy working \
         validat* verifying verification executing dispatched partial* unprocessed lock* pendient* procesando proceso \
         offen bearbeitung laeuft lauft lauf ausstehend wartend attente cours traitement attesa corso elaborazione \
         pendente processando andamento aguardando menunggu diproses proses tertunda behandeling openstaand beklemede \
         isleniyor oczekuj* przetwarz* abiert* aberto ouvert* aperto",
    ),
    (
        Is(MappedPaymentState::Created),
        "new created creat* draft* request* registered init initial initiali* checkout nuevo creado neu erstellt entwurf nouveau cree baru dibuat novo criado nieuw",
    ),
    (
        Held,
        "funded verified authori* approv* accepted sent held reserved preauth* autoriz* autoris* genehmigt aprob* aprovad*",
    ),
    (
        Is(MappedPaymentState::Succeeded),
        "success* succeed* released paid complet* captur* settl* confirm* done finish* ok posted charged collected cleared \
         executed processed transferred disbursed fulfilled credited won deposited delivered shipped reconciled pagad* pago paga pagat* \
         exitos* exito bezahlt erledigt fertig abgeschlossen berhasil sukses selesai lunas dibayar reussi* paye payee \
         effectu* termine terminee terminad* riuscit* completat* concluid* sucesso betaald voltooid voldaan basarili odendi tamamlandi \
         oplacon* zakonczon* used",
    ),
];

/// Words such as `capturing` that begin like a final payment status, but name an action that has not ended.
const IN_PROGRESS_STATUS_WORDS: &[&str] = &[
    "capturing",
    "settling",
    "confirming",
    "completing",
    "finishing",
    "authorizing",
    "authorising",
    "charging",
    "paying",
    "canceling",
    "cancelling",
    "voiding",
];

/// Parts of the statuses which say that the goods are on their way.
const FULFILMENT_WORDS: &[&str] = &[
    "shipped",
    "dispatched",
    "delivered",
    "fulfilled",
    "packed",
    "transit",
];

/// The statuses that say nothing but that the payment was paid.
const PLAINLY_PAID: [&str; 4] = ["paid", "succeeded", "success", "successful"];

/// Returns the state of each status value, in the order given. `None` stands for a value whose meaning is unclear.
pub fn classify_status_values(status_words: &[String]) -> Vec<Option<MappedPaymentState>> {
    // WooCommerce is processing an order once it is paid. Its plain statuses are told by `on-hold`.
    let has_on_hold = status_words.iter().any(|word| word == "on-hold");
    let meaning_here = |word: &String| match word.as_str() {
        "wc-processing" => Some(Is(MappedPaymentState::Succeeded)),
        "processing" if has_on_hold => Some(Is(MappedPaymentState::Succeeded)),
        word => status_meaning(word),
    };
    let meanings: Vec<Option<StatusMeaning>> = status_words.iter().map(meaning_here).collect();
    let has_end = meanings.contains(&Some(Is(MappedPaymentState::Succeeded)));
    let state = |meaning: Option<StatusMeaning>| match (meaning?, has_end) {
        (Is(state), _) => Some(state),
        (Held, true) => Some(MappedPaymentState::Open),
        (Held, false) => Some(MappedPaymentState::Succeeded),
        (Reversed, true) => Some(MappedPaymentState::Refunded),
        (Reversed, false) => Some(MappedPaymentState::Failed),
    };
    meanings.into_iter().map(state).collect()
}

/// Returns the payment state that the name of a timestamp column, such as `captured_at`, implies.
pub fn state_implied_by_name(name: &str) -> Option<MappedPaymentState> {
    match status_meaning(name)? {
        Is(state) => Some(state),
        Held => Some(MappedPaymentState::Open),
        Reversed => Some(MappedPaymentState::Refunded),
    }
}

/// Whether a status that reads as a failure may as well say that the money was given back.
pub fn may_mean_refunded(status: &str) -> bool {
    let words = split_name_into_words(status);
    words
        .iter()
        .any(|word| word.starts_with("return") || word.starts_with("revers"))
}

/// Whether a status names a stage that comes after paying, such as `shipped`.
pub fn names_fulfilment(status: &str) -> bool {
    let status = status.to_lowercase();
    let is_still_due = ["un", "not", "to", "await"]
        .iter()
        .any(|start| status.starts_with(start));
    !is_still_due && FULFILMENT_WORDS.iter().any(|word| status.contains(word))
}

pub fn is_plainly_paid(status: &str) -> bool {
    matches!(split_name_into_words(status).as_slice(), [word] if PLAINLY_PAID.contains(&word.as_str()))
}

/// Whether a status says that money is held, as `Authorized` does.
pub fn is_authorisation_hold_status(status: &str) -> bool {
    status_meaning(status) == Some(Held)
}

/// Returns the meaning of a status that combines an action with its progress, such as `void_pending`, which none of its
/// words has alone.
fn compound_status_meaning(reported: &[String]) -> Option<StatusMeaning> {
    let has = |stems: &[&str]| {
        reported
            .iter()
            .any(|word| stems.iter().any(|stem| word.starts_with(stem)))
    };
    let is_under_way = has(&[
        "pending",
        "request",
        "initiat",
        "progress",
        "processing",
        "await",
    ]);
    let has_failed = has(&["fail", "reject", "declin", "error"]);
    let is_not_undone = has(&["void", "cancel", "revers"]) && (is_under_way || has_failed);
    let may_be_retried =
        has_failed && has(&["retry", "transient", "temporar"]) && !has(&["non", "no", "exhaust"]);
    let is_running = has(IN_PROGRESS_STATUS_WORDS) && !has_failed;
    let is_not_refunded = has(&["refund"]) && (is_under_way || has_failed || has(&["refunding"]));
    let is_partly_captured = has(&["partial"]) && has(&["captured", "charged"]);
    if is_not_refunded || is_partly_captured {
        Some(Is(MappedPaymentState::Succeeded))
    } else if is_not_undone || may_be_retried || is_running {
        Some(Is(MappedPaymentState::Open))
    } else if has(&["not"]) && has(&["started", "sent", "initiated", "submitted"]) {
        Some(Is(MappedPaymentState::Created))
    } else {
        None
    }
}

fn status_meaning(status: &str) -> Option<StatusMeaning> {
    let mut reported = split_name_into_words(status);
    if let Some(meaning) = compound_status_meaning(&reported) {
        return Some(meaning);
    }
    reported.push(reported.concat());
    let has = |known: &str| match known.strip_suffix('*') {
        Some(stem) => reported.iter().any(|word| word.starts_with(stem)),
        None => reported.iter().any(|word| word == known),
    };
    let negated = reported
        .iter()
        .any(|word| ["not", "no", "non", "nicht", "un"].contains(&word.as_str()));
    let found = STATUS_WORD_MEANINGS
        .iter()
        .find(|(_, words)| words.split_whitespace().any(has))
        .map(|(meaning, _)| *meaning);
    match (found, negated) {
        (Some(Is(MappedPaymentState::Succeeded)), true) => Some(Is(MappedPaymentState::Open)),
        (found @ Some(Is(MappedPaymentState::Failed)), true) if has("retry*") => found,
        (found, false) => found,
        (Some(_) | None, true) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::MappedPaymentState::{Created, Failed, Open, Refunded, Succeeded, Unknown};
    use super::*;

    fn classify_space_separated_statuses(text: &str) -> Vec<Option<MappedPaymentState>> {
        let words: Vec<String> = text.split(' ').map(str::to_owned).collect();
        classify_status_values(&words)
    }

    #[test]
    fn status_is_classified_by_its_decisive_word_in_any_position() {
        let reported = classify_space_separated_statuses(
            "NEW requires_payment_method payment_failed charged_back partially_refunded TIMED_OUT unpaid",
        );
        assert_eq!(
            reported,
            [Created, Open, Failed, Refunded, Refunded, Unknown, Open].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses("EN_ATTENTE bezahlt gagal rechazado"),
            [Open, Succeeded, Failed, Failed].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses("Q7 disputed received"),
            [None, None, None],
            "could be anything"
        );
    }

    #[test]
    fn status_processing_is_paid_only_in_woocommerce() {
        assert_eq!(
            classify_space_separated_statuses("wc-processing"),
            [Some(Succeeded)]
        );
        assert_eq!(
            classify_space_separated_statuses("on-hold processing"),
            [Open, Succeeded].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses("pending processing"),
            [Open, Open].map(Some)
        );
    }

    #[test]
    fn pending_or_failed_refund_void_or_capture_does_not_count_as_done() {
        assert_eq!(
            classify_space_separated_statuses(
                "refund_pending refund_failed void_failed capturing FAILED_RETRYABLE not_started"
            ),
            [Succeeded, Succeeded, Open, Open, Open, Created].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses(
                "capture_failed FAILED_NON_RETRYABLE terminated partial_charged"
            ),
            [Failed, Failed, Failed, Succeeded].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses("no_payment_required"),
            [None]
        );
    }

    #[test]
    fn authorised_status_counts_as_paid_only_without_a_later_status() {
        assert_eq!(
            classify_space_separated_statuses("AUTHORIZED COMPLETED REVERSED"),
            [Open, Succeeded, Refunded].map(Some)
        );
        assert_eq!(
            classify_space_separated_statuses("APPROVED DECLINED REVERSED"),
            [Succeeded, Failed, Failed].map(Some)
        );
    }
}
