//! The keys of an adapter file, which `crates/provider/src/file.rs` reads.

use super::ValueType::{
    self, Boolean, Duration, Integer, OneOrMore, Pointer, Pointers, Scalars, Table, Tables, Text,
    Texts,
};
use super::{TomlKeySpec, describe_key};

pub(super) fn adapter_file_keys() -> Vec<TomlKeySpec> {
    let mut keys =
        vec![
        describe_key(
            "name",
            Text,
            "The adapter's name. The name of the `[providers.NAME]` section replaces it.",
        )
        .required(),
        describe_key(
            "base_url",
            Text,
            "The address of the provider's API. It must be HTTPS, except on loopback.",
        )
        .with_default_description("`base_url` of `[providers.NAME]`"),
        describe_key(
            "live_urls",
            Texts,
            "The addresses at which the provider has live payments. They give the mode where \
             neither charge nor key does.",
        ),
        describe_key(
            "test_urls",
            Texts,
            "The addresses at which it has test payments.",
        ),
        describe_key("timeout", Duration, "The timeout of one request.").with_default("10s"),
        describe_key(
            "amounts",
            ValueType::string_enum(&["minor", "decimal"]),
            "How the provider writes EUR 19.34: `minor` is 1934, and `decimal` is \
             \"19.34\".",
        )
        .required(),
        describe_key(
            "exponents",
            ValueType::map_with_user_keys("CURRENCY", Integer),
            "The number of decimals, from 0 to 6, for currencies where the provider differs \
             from ISO 4217.",
        )
        .with_default_description("ISO 4217"),
        describe_key(
            "currency",
            Text,
            "The currency of a charge whose response names none.",
        ),
        describe_key(
            "utc_offset",
            Text,
            "The zone of times that name none, such as `\"+07:00\"`.",
        ),
        describe_key(
            "fees",
            ValueType::string_enum(&["separate", "in_captured"]),
            "With `in_captured`, what the captured amount has above `fields.amount` is a fee that \
             the customer paid, up to `fields.fee`.",
        )
        .with_default("separate"),
        describe_key(
            "key_encoding",
            ValueType::string_enum(&["raw", "quoted"]),
            "Whether your service sends the idempotency key as it is or in quotation marks.",
        )
        .with_default("raw"),
        describe_key(
            "key_retention",
            Duration,
            "How long the provider remembers an idempotency key. Set it only if the \
             provider publishes this figure.",
        ),
        describe_key(
            "settle",
            Duration,
            "How long after a call a charge may take to appear in lookups.",
        )
        .with_default("0s"),
        describe_key(
            "decline_final_after",
            Duration,
            "How long a declined charge may still succeed. After that and `settle`, it ends its \
             payment even if no lookup is complete.",
        )
        .with_default_description("a decline needs a complete lookup"),
        describe_key(
            "hold_life",
            Duration,
            "How long after its creation an authorisation hold lapses, for a provider whose \
             responses have no `fields.hold_expires`.",
        ),
        describe_key(
            "other_ids",
            ValueType::map_with_user_keys("PREFIX", Text),
            "The kinds of id that a shop may store and that cannot be looked up, such as \
             `sub_ = \"a subscription\"`. Answers then name the kind.",
        ),
        describe_key(
            "escalate_after",
            Duration,
            "How long after the last possible attempt a charge that is not final is escalated. \
             With it, an unknown status and a \"not found\" that cannot become proof are \
             escalated too.",
        )
        .with_default_description("waiting has no end"),
        describe_key(
            "uncaptured",
            ValueType::string_enum(&["falls_off", "counts_as_refunded"]),
            "How the provider reports the part of an authorisation that was never captured.",
        )
        .with_default("falls_off"),
        describe_key(
            "error",
            Pointer,
            "The provider's own message in an error response, which is shown to the \
             operator.",
        ),
        describe_key(
            "capacity",
            Table(rate_limit_and_batch_keys()),
            "How fast the provider may be asked, and how it searches for several payments at once.",
        ),
        describe_key(
            "error_code",
            Pointer,
            "The provider's own error code, which is shown with its message.",
        ),
        describe_key(
            "success",
            Tables(success_condition_keys()),
            "The forms of a usable response. Any other response with status 200 is an error.",
        )
        .with_default_description("every response with status 200"),
        describe_key("limits", Table(provider_caveat_keys()), "What the provider cannot show."),
        describe_key(
            "account_header",
            Text,
            "The header that selects an account. It is sent with `provider_account` of the \
             mapping.",
        ),
        describe_key(
            "link_fields",
            Pointers,
            "The fields in which a merchant may put its own ids. For an object, each of its \
             entries is such a field.",
        ),
        describe_key(
            "wrapper_fields",
            Pointers,
            "Fields like those of `link_fields` that only a wrapper object has.",
        ),
        describe_key(
            "prefixes",
            Texts,
            "The prefixes of the main object's ids. A stored id of another form that the provider \
             does not know is reported as such, and the key is not blamed.",
        ),
        describe_key("auth", Table(auth_keys()), "How requests are authenticated.")
            .with_default_description("no authentication"),
        describe_key(
            "headers",
            ValueType::map_with_user_keys("HEADER", Text),
            "HTTP headers for every request, such as the API version. They cannot carry the \
             secret or change the method.",
        ),
    ];
    keys.extend(common_provider_object_keys(TomlKeySpec::required));
    keys.extend([
        describe_key(
            "not_found",
            OneOrMore(not_found_response_keys()),
            "The responses that mean that an object does not exist. Any other 404 may be a \
             missing route, and proves nothing.",
        ),
        describe_key(
            "lookup",
            Tables(lookup_request_keys()),
            "The requests by which a payment's charges are looked up. At least one is \
             needed.",
        )
        .required(),
        describe_key(
            "sweep",
            Table(lookup_request_keys()),
            "The list by time that live reconciliation reads.",
        )
        .with_default_description("a lookup with `match = \"any\"`"),
        describe_key(
            "changes",
            Tables(lookup_request_keys()),
            "Lists of refunds and disputes by their own time, for live reconciliation.",
        ),
        describe_key("failures", Table(lookup_request_keys()), "A list like `[[changes]]`, of payments that failed after they were pending, such as debits."),
        describe_key(
            "objects",
            ValueType::map_with_user_keys("NAME", Table(objects_section_keys())),
            "Other kinds of object that the provider returns for a payment, such as a \
             checkout session. One with the name `payout` is never advised to be refunded.",
        ),
        describe_key(
            "events",
            Table(event_list_keys()),
            "The provider's list of events, in which the event to send again is looked for.",
        ),
    ]);
    keys
}

fn auth_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "env",
            Text,
            "The environment variable that holds the secret.",
        )
        .required(),
        describe_key(
            "scheme",
            ValueType::string_enum(&[
                "header",
                "basic",
                "paypal",
                "airwallex",
                "vnpay",
                "momo",
                "zalopay",
            ]),
            "`header` sends the secret in a header, and `basic` as HTTP Basic. The others select \
             that provider's fixed login or signed status query.",
        )
        .with_default("header"),
        describe_key(
            "user_env",
            Text,
            "The environment variable that holds the second credential. With `basic` and without \
             it, the secret is the user name.",
        ),
        describe_key(
            "user_header",
            Text,
            "The header that carries the second credential.",
        ),
        describe_key("header", Text, "The header that carries the secret.")
            .with_default("Authorization"),
        describe_key(
            "prefix",
            Text,
            "The text before the secret in that header, such as `\"Bearer \"`.",
        ),
        describe_key(
            "refuse",
            Texts,
            "The prefixes of keys that are refused because they can do more than read.",
        ),
        describe_key("live", Texts, "The prefixes of keys for live mode."),
        describe_key("test", Texts, "The prefixes of keys for test mode."),
        describe_key(
            "warning",
            Text,
            "A sentence for `unstuck doctor` on what else the key can do, if it is not read-only.",
        ),
    ]
}

fn success_condition_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "when",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The value that each field must have, as in `[[state]]`.",
        )
        .required(),
    ]
}

fn provider_caveat_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "paid",
            Text,
            "A sentence that is added to every answer with a successful charge.",
        ),
        describe_key(
            "returned",
            Text,
            "A sentence that is added to a chargeback, and to a refund without an amount. Set it if \
             these may be partial. The answer then has at most MEDIUM confidence.",
        ),
        describe_key(
            "not_found",
            Text,
            "A sentence that is added when nothing is found.",
        ),
        describe_key(
            "unknown_id",
            Text,
            "A sentence that is added when the provider does not know a stored id. Set it if the \
             provider does not show a checkout that nobody has paid.",
        ),
        describe_key(
            "refunds",
            ValueType::string_enum(&["shown", "hidden"]),
            "With `hidden`, a refunded charge looks paid. An unrecorded or double charge then has \
             at most MEDIUM confidence, and no refund is recommended.",
        )
        .with_default("shown"),
    ]
}

fn follow_up_request_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "lists",
            ValueType::string_enum(&["refunds", "disputes"]),
            "If a request for `refunds` fails, the charge is no evidence. If one for `disputes` \
             fails, the answer says so.",
        )
        .required(),
        describe_key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the id. With `paging` it needs no id.",
        )
        .required(),
        describe_key("id", Pointer, "The id to send.").with_default_description("the object's own"),
        describe_key("items", Pointer, "The list in the response.").required(),
        describe_key(
            "refers_to",
            Pointer,
            "The field in which each item must repeat that id. With `paging` it is required, and \
             selects the items of the charge.",
        ),
        describe_key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow. The request counts as failed unless \
             it is false. It cannot be combined with `paging`.",
        ),
        describe_key(
            "paging",
            Table(paging_keys()),
            "How the next page of a list is requested. In a follow-up, set it only if the list \
             holds the items of the whole account. Up to ten pages are then read, once for all \
             charges that are looked up together.",
        ),
        describe_key(
            "not_found",
            OneOrMore(not_found_response_keys()),
            "With `paging`, the responses that stand for an empty list.",
        ),
        describe_key(
            "entry",
            Table(refund_or_dispute_request_keys()),
            "The request for the whole of each item, if the list has them in short.",
        ),
        describe_key(
            "won",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The condition, as in `[[state]]`, for a dispute that is over and has left you the \
             money. A charge whose disputes are all won counts as paid.",
        ),
        describe_key(
            "lost",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The condition for a dispute that has returned the money. With `won` or `lost`, any \
             other dispute counts as open.",
        ),
    ]
}

fn refund_or_dispute_request_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("id", Pointer, "The id of an item.").required(),
        describe_key("path", Text, "The path, with `{provider_ref}` for that id.").required(),
    ]
}

fn checkout_payment_list_toml_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the checkout's id. Only the first page \
             is read, so it must hold 30 items.",
        )
        .with_default_description("the checkout's own response"),
        describe_key(
            "id",
            Pointer,
            "The checkout's field that is sent in place of its id. Payments that are older than \
             the checkout are left out.",
        ),
        describe_key(
            "items",
            Pointer,
            "The list of the payments, as main objects.",
        ),
        describe_key(
            "ids",
            Pointer,
            "The ids of the payments, with `*` for each item of a list. Give this or `items`.",
        ),
        describe_key(
            "when",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The condition on the checkout, as in `[[state]]`, under which this way is taken.",
        ),
        describe_key(
            "success",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The condition that a usable response meets.",
        ),
    ]
}

fn parent_object_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("id", Pointer, "The charge's field with the parent's id.").required(),
        describe_key(
            "path",
            Text,
            "The path, with `{provider_ref}` for that id. The response must repeat it in `id`.",
        )
        .required(),
        describe_key(
            "list",
            Table(parent_object_list_toml_keys()),
            "The list of the parents by time, which saves live reconciliation a request for each \
             charge.",
        ),
    ]
}

fn parent_object_list_toml_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "path",
            Text,
            "The path and query, with `{from}` and `{to}`.",
        )
        .required(),
        describe_key("items", Pointer, "The list in the response.").required(),
        describe_key(
            "paging",
            Table(paging_keys()),
            "How the next page is requested.",
        )
        .required(),
    ]
}

fn refund_list_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "items",
            Pointer,
            "The list of refunds in the object, or `/follow_up`.",
        )
        .required(),
        describe_key("id", Pointer, "The id of a refund."),
        describe_key("amount", Pointer, "The amount of a refund.").required(),
        describe_key("status", Pointer, "The status of a refund.").required(),
        describe_key(
            "succeeded",
            Texts,
            "The statuses of refunds that are added up.",
        )
        .required(),
        describe_key(
            "failed",
            Texts,
            "The statuses of refunds that are ignored. Any other status means that a refund is in \
             progress.",
        ),
    ]
}

/// Returns the adapter file keys that are valid both at the top level, for the main provider object, and in
/// `[objects.NAME]`. `unless_wrapper` is applied to the fields that may be missing only from a wrapper object, which is
/// an object that refers to a charge.
fn common_provider_object_keys(unless_wrapper: fn(TomlKeySpec) -> TomlKeySpec) -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "fields",
            Table(json_field_pointer_keys(unless_wrapper)),
            "The position of each value in the object.",
        )
        .required(),
        describe_key(
            "status",
            Table(status_value_keys()),
            "The provider's status values for each state. A value that is not listed is \
             never treated as final.",
        )
        .required(),
        describe_key(
            "state",
            Tables(state_condition_keys()),
            "States that depend on several fields. The first that matches takes precedence \
             over `[status]`.",
        ),
        describe_key(
            "disputes",
            Table(related_objects_request_keys()),
            "The request that lists the disputes of this object.",
        ),
        describe_key(
            "follow_up",
            Table(follow_up_request_keys()),
            "A second GET for each successful charge. Fields and states find its list at \
             `/follow_up`.",
        ),
        describe_key(
            "refund_list",
            Table(refund_list_keys()),
            "The refunds to add up, for a provider that reports no total.",
        ),
        describe_key(
            "parent",
            Table(parent_object_keys()),
            "An object that the charge names, such as its order. Fields find it at `/parent`. It \
             is read only where a price, a link or the time of a capture depends on it.",
        ),
        describe_key(
            "dashboard",
            Text,
            "The address of the object in the provider's dashboard, with `{provider_ref}` for the \
             charge's id or a `{/pointer}` for another field.",
        ),
        describe_key("test_dashboard", Text, "That address in test mode.")
            .with_default_description("`dashboard`"),
    ]
}

fn objects_section_keys() -> Vec<TomlKeySpec> {
    let mut keys = vec![
        describe_key(
            "prefixes",
            Texts,
            "The prefixes of this object's ids. The main object takes every other id. \
             With an empty list, the object is tried for ids that the main one does not know.",
        )
        .required(),
        describe_key(
            "role",
            ValueType::string_enum(&["charge", "wrapper"]),
            "A `charge` says what happened to the money. A `wrapper` refers to a charge, \
             and its own status counts only while it refers to none.",
        )
        .with_default("charge"),
        describe_key(
            "of_charge",
            Table(related_objects_request_keys()),
            "The request that lists the objects of this kind that refer to a given charge.",
        ),
        describe_key(
            "payments",
            OneOrMore(checkout_payment_list_toml_keys()),
            "The way from a wrapper, such as an order or a payment link, to its payments. Of \
             several ways, the first that gives a usable response is taken. A wrapper that a \
             `[[state]]` calls `unrecognised` is not followed.",
        ),
    ];
    keys.extend(common_provider_object_keys(|key| key));
    keys
}

fn json_field_pointer_keys(unless_wrapper: fn(TomlKeySpec) -> TomlKeySpec) -> Vec<TomlKeySpec> {
    vec![
        describe_key("ref", Pointer, "The object's own id.").required(),
        describe_key(
            "refers_to",
            Pointers,
            "The id of the charge that this object refers to. The first pointer that has a \
             value is used.",
        ),
        describe_key(
            "aliases",
            Pointers,
            "Other ids of the same charge, which reports or your database may use.",
        ),
        describe_key(
            "checkout",
            Pointers,
            "The ids of the checkout that the charge belongs to, which your database may store. \
             Unlike an alias, several attempts may share them.",
        ),
        describe_key(
            "refund_by",
            Pointer,
            "The id that the provider's refund call takes. Refund sheets name it.",
        )
        .with_default_description("the charge's id"),
        describe_key(
            "subscription",
            Pointer,
            "The subscription that the charge pays. The advice to refund a double charge then says to cancel it.",
        ),
        describe_key(
            "location",
            Pointer,
            "The location at which the charge was taken; see `location_parameter`.",
        ),
        unless_wrapper(describe_key(
            "status",
            Pointer,
            "The status. Only a wrapper may lack it.",
        )),
        unless_wrapper(describe_key(
            "amount",
            Pointer,
            "The amount. Only a wrapper may lack it.",
        )),
        describe_key(
            "added",
            Pointers,
            "Parts of the price that `amount` leaves out, such as shipping.",
        ),
        describe_key(
            "subtotal",
            Pointer,
            "The price of a checkout or an invoice before tax and discounts. A payment of that amount agrees with its charge.",
        ),
        describe_key(
            "price",
            Pointers,
            "The amount that you asked for, where `amount` may include a fee that the customer \
             paid. The first pointer that has a value is used.",
        ),
        describe_key(
            "fee",
            Pointers,
            "The provider's fee. A charge that took more than the price and this fee is escalated.",
        )
        .with_default_description("a fifth of the price"),
        describe_key("currency", Pointer, "The currency code.")
            .with_default_description("the top-level `currency`"),
        describe_key(
            "placeholder_id",
            Text,
            "The value of `ref` that means that there is no id yet. The first alias then names \
             the charge.",
        ),
        describe_key(
            "reference",
            Pointer,
            "Your payment's id, as your service sent it.",
        ),
        describe_key(
            "order",
            Pointer,
            "Your order's id, as your service sent it.",
        ),
        describe_key(
            "key",
            Pointer,
            "The idempotency key that your service sent.",
        ),
        describe_key("captured", Pointer, "The captured amount."),
        describe_key(
            "paid",
            Pointer,
            "The captured amount, in a field that also has a value while nothing is captured. It \
             counts only for a charge that took money.",
        ),
        describe_key("refunded", Pointer, "The refunded amount."),
        describe_key(
            "refunded_in_full",
            Pointer,
            "With `counts_as_refunded`, the boolean that says that all of the captured amount was \
             refunded.",
        ),
        describe_key(
            "captured_at",
            Pointer,
            "With `counts_as_refunded`, the time of the capture. A refund of the uncaptured amount \
             at that time is the release of the hold.",
        ),
        describe_key(
            "created",
            Pointer,
            "The time of creation, in Unix seconds, RFC 3339, or local time with `utc_offset`. \
             A list by time needs it.",
        ),
        describe_key(
            "live",
            Pointer,
            "The mode, as a boolean or as the word `live` or `test`.",
        ),
        describe_key("reason", Pointer, "The provider's code for a decline."),
        describe_key("customer", Pointer, "The provider's id of the customer."),
        describe_key("card", Pointer, "The fingerprint of the card."),
        describe_key(
            "email",
            Pointers,
            "The fields that may hold the payer's e-mail address. It names the payer of a charge without a row, and is never stored.",
        ),
        describe_key(
            "updated",
            Pointer,
            "The time of the last update. Set it only if the list by time selects by it.",
        ),
        describe_key("paid_at", Pointer, "The time at which the customer paid."),
        describe_key(
            "hold_expires",
            Pointer,
            "The time at which an authorisation hold expires.",
        ),
        describe_key("refunds", Pointer, "The list of the charge's refunds."),
    ]
}

fn status_value_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("succeeded", Texts, "The money was captured."),
        describe_key("authorised", Texts, "The money is held but not captured."),
        describe_key(
            "pending",
            Texts,
            "The provider is still processing the charge.",
        ),
        describe_key("open", Texts, "The customer still has to act."),
        describe_key(
            "failed",
            Texts,
            "The charge was declined or cancelled for good.",
        ),
        describe_key("reversed", Texts, "The charge was reversed or refunded."),
        describe_key("refunding", Texts, "A refund is in progress."),
        describe_key("disputed", Texts, "The customer disputes the charge."),
        describe_key(
            "charged_back",
            Texts,
            "The bank returned the money to the customer.",
        ),
        describe_key(
            "settled",
            Texts,
            "A checkout or an invoice has ended as paid without a charge.",
        ),
    ]
}

fn state_condition_keys() -> Vec<TomlKeySpec> {
    let classes = status_value_keys().into_iter().map(|class| class.name);
    let classes = classes.chain(["unrecognised"]).collect();
    vec![
        describe_key(
            "class",
            ValueType::Choice(classes),
            "The state of an object that matches.",
        )
        .required(),
        describe_key(
            "when",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "The value that each field must have. A list gives alternatives. `*` stands for \
             every item in a pointer, and for anything but null as a value. `\"T0*\"` matches \
             by prefix, and `\">0\"` any positive number.",
        )
        .required(),
        describe_key(
            "label",
            Text,
            "The text that is shown in place of the provider's status.",
        ),
    ]
}

fn related_objects_request_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the charge. Only the first page \
             is read.",
        )
        .required(),
        describe_key("items", Pointer, "The list in the response.").required(),
    ]
}

fn not_found_response_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "status",
            Integer,
            "The HTTP status, which is 200 or from 400 to 499.",
        )
        .required(),
        describe_key(
            "pointer",
            Pointer,
            "The field of the response that has the error code.",
        ),
        describe_key(
            "value",
            Text,
            "The error code that means that the object does not exist.",
        ),
        describe_key(
            "empty",
            Boolean,
            "Matches a response without content, in place of `pointer` and `value`.",
        )
        .with_default(false),
        describe_key(
            "proof",
            Boolean,
            "Set it to `false` if the provider may give this response for a payment that exists.",
        )
        .with_default(true),
    ]
}

fn lookup_request_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "name",
            Text,
            "The name of the lookup in messages, such as `by key`.",
        )
        .required(),
        describe_key(
            "path",
            Text,
            "The path and query. It may use `{provider_ref}`, `{provider_key}`, `{payment}` \
             and `{order}`, and the times `{from}` and `{to}` or `{from_rfc3339}` and \
             `{to_rfc3339}`. For milliseconds, add `_ms` to the last two. \
             Every lookup needs it, except a signed status query.",
        ),
        describe_key(
            "match",
            ValueType::string_enum(&["ref", "key", "reference", "order", "any"]),
            "The id that each result is checked against. `any` is for a list by time.",
        )
        .required(),
        describe_key(
            "answer",
            ValueType::string_enum(&["one", "list"]),
            "Whether the response is one object or a list.",
        )
        .required(),
        describe_key(
            "items",
            Pointer,
            "The list in the response. It is required with `answer = \"list\"`. With a `*`, \
             it is a list within each item of another, which is then at `/parent`.",
        ),
        describe_key(
            "item",
            Pointer,
            "The object in a response with `answer = \"one\"`.",
        )
        .with_default_description("the whole response"),
        describe_key(
            "only",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "A condition as in `[[state]]`. Items that do not meet it are left out.",
        ),
        describe_key(
            "except",
            ValueType::map_with_user_keys("POINTER", Scalars),
            "A condition as in `[[state]]`. Items that meet it are left out.",
        ),
        describe_key(
            "abridged",
            Boolean,
            "The items lack some fields, so each one with an id of yours is read again by its own \
             id.",
        )
        .with_default(false),
        describe_key(
            "newest_first",
            Boolean,
            "The list by time has no filter. It is read from the newest charge back to the start \
             of the period.",
        )
        .with_default(false),
        describe_key(
            "unfiltered",
            Boolean,
            "The list by time has neither a filter nor an order, so all of it is read.",
        )
        .with_default(false),
        describe_key(
            "lag",
            Duration,
            "How far the list by time is behind. Live reconciliation ends that long ago.",
        )
        .with_default("0s"),
        describe_key(
            "longest_period",
            Duration,
            "The longest period that one request may name. A longer one is read in parts.",
        ),
        describe_key(
            "location_parameter",
            Text,
            "The query parameter of a list by time that covers one location. The list is read for \
             each `fields.location` of your paid payments.",
        ),
        describe_key(
            "customer_parameter",
            Text,
            "The query parameter that limits a list by time to one `fields.customer`. A ticket \
             lists the payer's other charges with it.",
        ),
        describe_key(
            "headers",
            ValueType::map_with_user_keys("HEADER", Text),
            "HTTP headers for this request only.",
        ),
        describe_key(
            "consistency",
            ValueType::string_enum(&["strong", "search"]),
            "A `strong` lookup never misses a charge that exists. A `search` may lag, so \
             its empty result proves nothing.",
        )
        .required(),
        describe_key(
            "object",
            Text,
            "The `[objects.NAME]` that the lookup returns.",
        )
        .with_default_description("the main object"),
        describe_key(
            "use",
            ValueType::string_enum(&["always", "if_used", "reconciliation_too", "lookups_only"]),
            "`if_used` sends it only if your database stores or links through its object. \
             `reconciliation_too` always sends it, and makes it the list for live \
             reconciliation. `lookups_only` keeps a list out of live reconciliation.",
        )
        .with_default("always"),
        describe_key(
            "values",
            ValueType::string_enum(&["any", "plain", "digits", "hex"]),
            "With `plain`, ids with special characters are not sent. Use it where an id \
             becomes part of a search expression. With `digits`, only numbers are sent, and with \
             `hex` only hexadecimal digits and hyphens.",
        )
        .with_default("any"),
        describe_key(
            "optional",
            Boolean,
            "Marks a `search` list by key or order whose filter the provider may not have. \
             A response that rejects or ignores the filter is discarded. In `[[changes]]`, \
             such a list is reported as not covered. A lookup of another `object` by an id may be \
             optional too, for a key that may lack the right to it.",
        )
        .with_default(false),
        describe_key(
            "not_found",
            OneOrMore(not_found_response_keys()),
            "The responses of this lookup that mean that the object does not exist.",
        )
        .with_default_description("the top-level `[not_found]`, for one object"),
        describe_key(
            "paging",
            Table(paging_keys()),
            "How the next page of a list is requested. Without it, a list is not known to \
             be complete.",
        ),
    ]
}

fn rate_limit_and_batch_keys() -> Vec<TomlKeySpec> {
    let count = || ValueType::Integer;
    let any_of = vec![
        describe_key(
            "parameter",
            Text,
            "The query parameter of a search whose values are joined.",
        )
        .required(),
        describe_key(
            "separator",
            Text,
            "The text between two values, such as ` OR `.",
        )
        .required(),
        describe_key(
            "most",
            count(),
            "The number of values that one search may have.",
        )
        .required(),
    ];
    vec![
        describe_key(
            "requests_per_second",
            count(),
            "The most requests in one second. A key in test mode gets half of it. Leave room for \
 your service, which shares the provider's limit.",
        )
        .with_default(10),
        describe_key(
            "requests_per_endpoint",
            count(),
            "A lower rate for each endpoint. It does not apply if the configuration sets `requests_per_second`.",
        ),
        describe_key(
            "searches_per_second",
            count(),
            "A lower rate for lookups with `consistency = \"search\"`.",
        ),
        describe_key(
            "any_of",
            Table(any_of),
            "Lets one search cover several payments. A payment for which it finds nothing is \
 searched for again alone.",
        ),
    ]
}

fn paging_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "cursor",
            Text,
            "A JSON pointer to the next page's cursor, `last_ref` for the id of the \
             page's last item, `offset` for the number of items so far, or `page` for a page \
             number.",
        )
        .required(),
        describe_key(
            "parameter",
            Text,
            "The query parameter that takes the cursor.",
        )
        .required(),
        describe_key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow. `last_ref` requires it.",
        )
        .with_default_description("a cursor means that there is more"),
        describe_key(
            "link",
            Boolean,
            "The cursor is the next page's address. Only `parameter` is taken from it.",
        )
        .with_default(false),
        describe_key(
            "total",
            Pointer,
            "The number of all items for `offset`, or of all pages for `page`.",
        ),
        describe_key(
            "size",
            Integer,
            "The number of items on a full page. Without `total` and `more`, a shorter page is \
             the last.",
        )
        .with_default_description("an empty page is the last"),
        describe_key("first", Integer, "The number of the first page.").with_default(1),
    ]
}

fn event_list_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "path",
            Text,
            "The path and query of the list, with `{from}` and `{to}`.",
        )
        .required(),
        describe_key(
            "type_parameter",
            Text,
            "The query parameter that selects event types.",
        )
        .required(),
        describe_key(
            "page_parameter",
            Text,
            "The query parameter that takes the id of the previous page's last event.",
        )
        .required(),
        describe_key("items", Pointer, "The list in the response.").required(),
        describe_key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow.",
        )
        .required(),
        describe_key("id", Pointer, "The id of an event.").required(),
        describe_key("type", Pointer, "The type of an event.").required(),
        describe_key(
            "charge",
            Pointers,
            "The ids of the charge that an event is about.",
        )
        .required(),
        describe_key(
            "undelivered",
            Pointer,
            "The number of an event's deliveries that have not succeeded.",
        ),
        describe_key(
            "resend",
            Text,
            "A sentence that tells the operator how to send an event again.",
        ),
        describe_key(
            "paid",
            Tables(paid_event_type_keys()),
            "The event types that announce a paid charge.",
        )
        .required(),
    ]
}

fn paid_event_type_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("type", Text, "The type of the event.").required(),
        describe_key(
            "id_prefix",
            Text,
            "The prefix of the ids of the object that the event is about.",
        )
        .required(),
    ]
}
