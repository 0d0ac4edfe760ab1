//! The keys of an adapter file, which `crates/provider/src/file.rs` reads.

use super::Shape::{
    self, Boolean, Duration, Integer, OneOrMore, Pointer, Pointers, Scalars, Table, Tables, Text,
    Texts,
};
use super::{Key, key};

pub(super) fn keys() -> Vec<Key> {
    let mut keys = vec![
        key(
            "name",
            Text,
            "The adapter's name. The name of the `[providers.NAME]` section replaces it.",
        )
        .required(),
        key(
            "base_url",
            Text,
            "The address of the provider's API. It must be HTTPS, except on loopback.",
        )
        .default_is("`base_url` of `[providers.NAME]`"),
        key(
            "live_urls",
            Texts,
            "The addresses at which the provider has live payments. They give the mode where \
             neither charge nor key does.",
        ),
        key(
            "test_urls",
            Texts,
            "The addresses at which it has test payments.",
        ),
        key("timeout", Duration, "The timeout of one request.").default("10s"),
        key(
            "amounts",
            Shape::choice(&["minor", "decimal"]),
            "How the provider writes EUR 19.34: `minor` is 1934, and `decimal` is \
             \"19.34\".",
        )
        .required(),
        key(
            "exponents",
            Shape::map("CURRENCY", Integer),
            "The number of decimals, from 0 to 6, for currencies where the provider differs \
             from ISO 4217.",
        )
        .default_is("ISO 4217"),
        key(
            "currency",
            Text,
            "The currency of a charge whose response names none.",
        ),
        key(
            "utc_offset",
            Text,
            "The zone of times that name none, such as `\"+07:00\"`.",
        ),
        key(
            "fees",
            Shape::choice(&["separate", "in_captured"]),
            "With `in_captured`, what the captured amount has above `fields.amount` is a fee that \
             the customer paid, up to `fields.fee`.",
        )
        .default("separate"),
        key(
            "key_encoding",
            Shape::choice(&["raw", "quoted"]),
            "Whether your service sends the idempotency key as it is or in quotation marks.",
        )
        .default("raw"),
        key(
            "key_retention",
            Duration,
            "How long the provider remembers an idempotency key. Set it only if the \
             provider publishes this figure.",
        ),
        key(
            "settle",
            Duration,
            "How long after a call a charge may take to appear in look-ups.",
        )
        .default("0s"),
        key(
            "decline_final_after",
            Duration,
            "How long a declined charge may still succeed. After that and `settle`, it ends its \
             payment even if no look-up is complete.",
        )
        .default_is("a decline needs a complete look-up"),
        key(
            "hold_life",
            Duration,
            "How long after its creation an authorisation hold lapses, for a provider whose \
             responses have no `fields.hold_expires`.",
        ),
        key(
            "other_ids",
            Shape::map("PREFIX", Text),
            "The kinds of id that a shop may store and that cannot be looked up, such as \
             `sub_ = \"a subscription\"`. Answers then name the kind.",
        ),
        key(
            "escalate_after",
            Duration,
            "How long after the last possible attempt a charge that is not final is escalated. \
             With it, an unknown status and a \"not found\" that cannot become proof are \
             escalated too.",
        )
        .default_is("waiting has no end"),
        key(
            "uncaptured",
            Shape::choice(&["falls_off", "counts_as_refunded"]),
            "How the provider reports the part of an authorisation that was never captured.",
        )
        .default("falls_off"),
        key(
            "error",
            Pointer,
            "The provider's own message in an error response, which is shown to the \
             operator.",
        ),
        key(
            "capacity",
            Table(capacity()),
            "How fast the provider may be asked, and how it searches for several payments at once.",
        ),
        key(
            "error_code",
            Pointer,
            "The provider's own error code, which is shown with its message.",
        ),
        key(
            "success",
            Tables(success()),
            "The forms of a usable response. Any other response with status 200 is an error.",
        )
        .default_is("every response with status 200"),
        key("limits", Table(limits()), "What the provider cannot show."),
        key(
            "account_header",
            Text,
            "The header that selects an account. It is sent with `provider_account` of the \
             mapping.",
        ),
        key(
            "link_fields",
            Pointers,
            "The fields in which a merchant may put its own ids. For an object, each of its \
             entries is such a field.",
        ),
        key(
            "wrapper_fields",
            Pointers,
            "Fields like those of `link_fields` that only a wrapper object has.",
        ),
        key(
            "prefixes",
            Texts,
            "The prefixes of the main object's ids. A stored id of another form that the provider \
             does not know is reported as such, and the key is not blamed.",
        ),
        key("auth", Table(auth()), "How requests are authenticated.")
            .default_is("no authentication"),
        key(
            "headers",
            Shape::map("HEADER", Text),
            "HTTP headers for every request, such as the API version. They cannot carry the \
             secret or change the method.",
        ),
    ];
    keys.extend(object(Key::required));
    keys.extend([
        key(
            "not_found",
            OneOrMore(not_found()),
            "The responses that mean that an object does not exist. Any other 404 may be a \
             missing route, and proves nothing.",
        ),
        key(
            "lookup",
            Tables(look_up()),
            "The requests by which a payment's charges are looked up. At least one is \
             needed.",
        )
        .required(),
        key(
            "sweep",
            Table(look_up()),
            "The list by time that live reconciliation reads.",
        )
        .default_is("a look-up with `match = \"any\"`"),
        key(
            "changes",
            Tables(look_up()),
            "Lists of refunds and disputes by their own time, for live reconciliation.",
        ),
        key(
            "objects",
            Shape::map("NAME", Table(named_object())),
            "Other kinds of object that the provider returns for a payment, such as a \
             checkout session.",
        ),
        key(
            "events",
            Table(events()),
            "The provider's list of events, in which the event to send again is looked for.",
        ),
    ]);
    keys
}

fn auth() -> Vec<Key> {
    vec![
        key(
            "env",
            Text,
            "The environment variable that holds the secret.",
        )
        .required(),
        key(
            "scheme",
            Shape::choice(&[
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
        .default("header"),
        key(
            "user_env",
            Text,
            "The environment variable that holds the second credential. With `basic` and without \
             it, the secret is the user name.",
        ),
        key(
            "user_header",
            Text,
            "The header that carries the second credential.",
        ),
        key("header", Text, "The header that carries the secret.").default("Authorization"),
        key(
            "prefix",
            Text,
            "The text before the secret in that header, such as `\"Bearer \"`.",
        ),
        key(
            "refuse",
            Texts,
            "The prefixes of keys that are refused because they can do more than read.",
        ),
        key("live", Texts, "The prefixes of keys for live mode."),
        key("test", Texts, "The prefixes of keys for test mode."),
        key(
            "warning",
            Text,
            "A sentence for `unstuck doctor` on what else the key can do, if it is not read-only.",
        ),
    ]
}

fn success() -> Vec<Key> {
    vec![
        key(
            "when",
            Shape::map("POINTER", Scalars),
            "The value that each field must have, as in `[[state]]`.",
        )
        .required(),
    ]
}

fn limits() -> Vec<Key> {
    vec![
        key(
            "paid",
            Text,
            "A sentence that is added to every answer with a successful charge.",
        ),
        key(
            "returned",
            Text,
            "A sentence that is added to a chargeback, and to a refund without an amount. Set it if \
             these may be partial. The answer then has at most MEDIUM confidence.",
        ),
        key(
            "not_found",
            Text,
            "A sentence that is added when nothing is found.",
        ),
        key(
            "unknown_id",
            Text,
            "A sentence that is added when the provider does not know a stored id. Set it if the \
             provider does not show a checkout that nobody has paid.",
        ),
        key(
            "refunds",
            Shape::choice(&["shown", "hidden"]),
            "With `hidden`, a refunded charge looks paid. An unrecorded or double charge then has \
             at most MEDIUM confidence, and no refund is recommended.",
        )
        .default("shown"),
    ]
}

fn follow_up() -> Vec<Key> {
    vec![
        key(
            "lists",
            Shape::choice(&["refunds", "disputes"]),
            "If a request for `refunds` fails, the charge is no evidence. If one for `disputes` \
             fails, the answer says so.",
        )
        .required(),
        key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the id. With `paging` it needs no id.",
        )
        .required(),
        key("id", Pointer, "The id to send.").default_is("the object's own"),
        key("items", Pointer, "The list in the response.").required(),
        key(
            "refers_to",
            Pointer,
            "The field in which each item must repeat that id. With `paging` it is required, and \
             selects the items of the charge.",
        ),
        key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow. The request counts as failed unless \
             it is false. It cannot be combined with `paging`.",
        ),
        key(
            "paging",
            Table(paging()),
            "How the next page of a list is requested. In a follow-up, set it only if the list \
             holds the items of the whole account. Up to ten pages are then read, once for all \
             charges that are looked up together.",
        ),
        key(
            "not_found",
            OneOrMore(not_found()),
            "With `paging`, the responses that stand for an empty list.",
        ),
        key(
            "entry",
            Table(entry()),
            "The request for the whole of each item, if the list has them in short.",
        ),
        key(
            "won",
            Shape::map("POINTER", Scalars),
            "The condition, as in `[[state]]`, for a dispute that is over and has left you the \
             money. A charge whose disputes are all won counts as paid.",
        ),
        key(
            "lost",
            Shape::map("POINTER", Scalars),
            "The condition for a dispute that has returned the money. With `won` or `lost`, any \
             other dispute counts as open.",
        ),
    ]
}

fn entry() -> Vec<Key> {
    vec![
        key("id", Pointer, "The id of an item.").required(),
        key("path", Text, "The path, with `{provider_ref}` for that id.").required(),
    ]
}

fn payments() -> Vec<Key> {
    vec![
        key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the checkout's id. Only the first page \
             is read, so it must hold 30 items.",
        )
        .default_is("the checkout's own response"),
        key(
            "id",
            Pointer,
            "The checkout's field that is sent in place of its id. Payments that are older than \
             the checkout are left out.",
        ),
        key(
            "items",
            Pointer,
            "The list of the payments, as main objects.",
        ),
        key(
            "ids",
            Pointer,
            "The ids of the payments, with `*` for each item of a list. Give this or `items`.",
        ),
        key(
            "when",
            Shape::map("POINTER", Scalars),
            "The condition on the checkout, as in `[[state]]`, under which this way is taken.",
        ),
        key(
            "success",
            Shape::map("POINTER", Scalars),
            "The condition that a usable response meets.",
        ),
    ]
}

fn parent() -> Vec<Key> {
    vec![
        key("id", Pointer, "The charge's field with the parent's id.").required(),
        key(
            "path",
            Text,
            "The path, with `{provider_ref}` for that id. The response must repeat it in `id`.",
        )
        .required(),
        key(
            "list",
            Table(parent_list()),
            "The list of the parents by time, which saves live reconciliation a request for each \
             charge.",
        ),
    ]
}

fn parent_list() -> Vec<Key> {
    vec![
        key(
            "path",
            Text,
            "The path and query, with `{from}` and `{to}`.",
        )
        .required(),
        key("items", Pointer, "The list in the response.").required(),
        key("paging", Table(paging()), "How the next page is requested.").required(),
    ]
}

fn refund_list() -> Vec<Key> {
    vec![
        key(
            "items",
            Pointer,
            "The list of refunds in the object, or `/follow_up`.",
        )
        .required(),
        key("id", Pointer, "The id of a refund."),
        key("amount", Pointer, "The amount of a refund.").required(),
        key("status", Pointer, "The status of a refund.").required(),
        key(
            "succeeded",
            Texts,
            "The statuses of refunds that are added up.",
        )
        .required(),
        key(
            "failed",
            Texts,
            "The statuses of refunds that are ignored. Any other status means that a refund is in \
             progress.",
        ),
    ]
}

/// The keys that the main object, at the top of the file, shares with `[objects.NAME]`. `unless_wrapper`
/// marks the fields that only a wrapper may lack.
fn object(unless_wrapper: fn(Key) -> Key) -> Vec<Key> {
    vec![
        key(
            "fields",
            Table(fields(unless_wrapper)),
            "The position of each value in the object.",
        )
        .required(),
        key(
            "status",
            Table(status()),
            "The provider's status values for each state. A value that is not listed is \
             never treated as final.",
        )
        .required(),
        key(
            "state",
            Tables(state()),
            "States that depend on several fields. The first that matches takes precedence \
             over `[status]`.",
        ),
        key(
            "disputes",
            Table(related_list()),
            "The request that lists the disputes of this object.",
        ),
        key(
            "follow_up",
            Table(follow_up()),
            "A second GET for each successful charge. Fields and states find its list at \
             `/follow_up`.",
        ),
        key(
            "refund_list",
            Table(refund_list()),
            "The refunds to add up, for a provider that reports no total.",
        ),
        key(
            "parent",
            Table(parent()),
            "An object that the charge names, such as its order. Fields find it at `/parent`. It \
             is read only where a price, a link or the time of a capture depends on it.",
        ),
        key(
            "dashboard",
            Text,
            "The address of the object in the provider's dashboard, with `{provider_ref}` for the \
             charge's id or a `{/pointer}` for another field.",
        ),
        key("test_dashboard", Text, "That address in test mode.").default_is("`dashboard`"),
    ]
}

fn named_object() -> Vec<Key> {
    let mut keys = vec![
        key(
            "prefixes",
            Texts,
            "The prefixes of this object's ids. The main object takes every other id. \
             With an empty list, the object is tried for ids that the main one does not know.",
        )
        .required(),
        key(
            "role",
            Shape::choice(&["charge", "wrapper"]),
            "A `charge` says what happened to the money. A `wrapper` refers to a charge, \
             and its own status counts only while it refers to none.",
        )
        .default("charge"),
        key(
            "of_charge",
            Table(related_list()),
            "The request that lists the objects of this kind that refer to a given charge.",
        ),
        key(
            "payments",
            OneOrMore(payments()),
            "The way from a wrapper, such as an order or a payment link, to its payments. Of \
             several ways, the first that gives a usable response is taken. A wrapper that a \
             `[[state]]` calls `unrecognised` is not followed.",
        ),
    ];
    keys.extend(object(|key| key));
    keys
}

fn fields(unless_wrapper: fn(Key) -> Key) -> Vec<Key> {
    vec![
        key("ref", Pointer, "The object's own id.").required(),
        key(
            "refers_to",
            Pointers,
            "The id of the charge that this object refers to. The first pointer that has a \
             value is used.",
        ),
        key(
            "aliases",
            Pointers,
            "Other ids of the same charge, which reports or your database may use.",
        ),
        key(
            "checkout",
            Pointers,
            "The ids of the checkout that the charge belongs to, which your database may store. \
             Unlike an alias, several attempts may share them.",
        ),
        key(
            "refund_by",
            Pointer,
            "The id that the provider's refund call takes. Refund sheets name it.",
        )
        .default_is("the charge's id"),
        key(
            "location",
            Pointer,
            "The location at which the charge was taken; see `location_parameter`.",
        ),
        unless_wrapper(key(
            "status",
            Pointer,
            "The status. Only a wrapper may lack it.",
        )),
        unless_wrapper(key(
            "amount",
            Pointer,
            "The amount. Only a wrapper may lack it.",
        )),
        key(
            "added",
            Pointers,
            "Parts of the price that `amount` leaves out, such as shipping.",
        ),
        key(
            "price",
            Pointers,
            "The amount that you asked for, where `amount` may include a fee that the customer \
             paid. The first pointer that has a value is used.",
        ),
        key(
            "fee",
            Pointers,
            "The provider's fee. A charge that took more than the price and this fee is escalated.",
        )
        .default_is("a fifth of the price"),
        key("currency", Pointer, "The currency code.").default_is("the top-level `currency`"),
        key(
            "placeholder_id",
            Text,
            "The value of `ref` that means that there is no id yet. The first alias then names \
             the charge.",
        ),
        key(
            "reference",
            Pointer,
            "Your payment's id, as your service sent it.",
        ),
        key(
            "order",
            Pointer,
            "Your order's id, as your service sent it.",
        ),
        key(
            "key",
            Pointer,
            "The idempotency key that your service sent.",
        ),
        key("captured", Pointer, "The captured amount."),
        key(
            "paid",
            Pointer,
            "The captured amount, in a field that also has a value while nothing is captured. It \
             counts only for a charge that took money.",
        ),
        key("refunded", Pointer, "The refunded amount."),
        key(
            "refunded_in_full",
            Pointer,
            "With `counts_as_refunded`, the boolean that says that all of the captured amount was \
             refunded.",
        ),
        key(
            "captured_at",
            Pointer,
            "With `counts_as_refunded`, the time of the capture. A refund of the uncaptured amount \
             at that time is the release of the hold.",
        ),
        key(
            "created",
            Pointer,
            "The time of creation, in Unix seconds, RFC 3339, or local time with `utc_offset`. \
             A list by time needs it.",
        ),
        key(
            "live",
            Pointer,
            "The mode, as a boolean or as the word `live` or `test`.",
        ),
        key("reason", Pointer, "The provider's code for a decline."),
        key("customer", Pointer, "The provider's id of the customer."),
        key("card", Pointer, "The fingerprint of the card."),
        key(
            "updated",
            Pointer,
            "The time of the last update. Set it only if the list by time selects by it.",
        ),
        key("paid_at", Pointer, "The time at which the customer paid."),
        key(
            "hold_expires",
            Pointer,
            "The time at which an authorisation hold expires.",
        ),
        key("refunds", Pointer, "The list of the charge's refunds."),
    ]
}

fn status() -> Vec<Key> {
    vec![
        key("succeeded", Texts, "The money was captured."),
        key("authorised", Texts, "The money is held but not captured."),
        key(
            "pending",
            Texts,
            "The provider is still processing the charge.",
        ),
        key("open", Texts, "The customer still has to act."),
        key(
            "failed",
            Texts,
            "The charge was declined or cancelled for good.",
        ),
        key("reversed", Texts, "The charge was reversed or refunded."),
        key("refunding", Texts, "A refund is in progress."),
        key("disputed", Texts, "The customer disputes the charge."),
        key(
            "charged_back",
            Texts,
            "The bank returned the money to the customer.",
        ),
    ]
}

fn state() -> Vec<Key> {
    let classes = status().into_iter().map(|class| class.name);
    let classes = classes.chain(["unrecognised"]).collect();
    vec![
        key(
            "class",
            Shape::Choice(classes),
            "The state of an object that matches.",
        )
        .required(),
        key(
            "when",
            Shape::map("POINTER", Scalars),
            "The value that each field must have. A list gives alternatives. `*` stands for \
             every item in a pointer, and for anything but null as a value. `\"T0*\"` matches \
             by prefix, and `\">0\"` any positive number.",
        )
        .required(),
        key(
            "label",
            Text,
            "The text that is shown in place of the provider's status.",
        ),
    ]
}

fn related_list() -> Vec<Key> {
    vec![
        key(
            "path",
            Text,
            "The path and query, with `{provider_ref}` for the charge. Only the first page \
             is read.",
        )
        .required(),
        key("items", Pointer, "The list in the response.").required(),
    ]
}

fn not_found() -> Vec<Key> {
    vec![
        key(
            "status",
            Integer,
            "The HTTP status, which is 200 or from 400 to 499.",
        )
        .required(),
        key(
            "pointer",
            Pointer,
            "The field of the response that has the error code.",
        ),
        key(
            "value",
            Text,
            "The error code that means that the object does not exist.",
        ),
        key(
            "empty",
            Boolean,
            "Matches a response without content, in place of `pointer` and `value`.",
        )
        .default(false),
        key(
            "proof",
            Boolean,
            "Set it to `false` if the provider may give this response for a payment that exists.",
        )
        .default(true),
    ]
}

fn look_up() -> Vec<Key> {
    vec![
        key(
            "name",
            Text,
            "The name of the look-up in messages, such as `by key`.",
        )
        .required(),
        key(
            "path",
            Text,
            "The path and query. It may use `{provider_ref}`, `{provider_key}`, `{payment}` \
             and `{order}`, and the times `{from}` and `{to}` or `{from_rfc3339}` and \
             `{to_rfc3339}`. For milliseconds, add `_ms` to the last two. \
             Every look-up needs it, except a signed status query.",
        ),
        key(
            "match",
            Shape::choice(&["ref", "key", "reference", "order", "any"]),
            "The id that each result is checked against. `any` is for a list by time.",
        )
        .required(),
        key(
            "answer",
            Shape::choice(&["one", "list"]),
            "Whether the response is one object or a list.",
        )
        .required(),
        key(
            "items",
            Pointer,
            "The list in the response. It is required with `answer = \"list\"`. With a `*`, \
             it is a list within each item of another, which is then at `/parent`.",
        ),
        key(
            "item",
            Pointer,
            "The object in a response with `answer = \"one\"`.",
        )
        .default_is("the whole response"),
        key(
            "only",
            Shape::map("POINTER", Scalars),
            "A condition as in `[[state]]`. Items that do not meet it are left out.",
        ),
        key(
            "abridged",
            Boolean,
            "The items lack some fields, so each one with an id of yours is read again by its own \
             id.",
        )
        .default(false),
        key(
            "newest_first",
            Boolean,
            "The list by time has no filter. It is read from the newest charge back to the start \
             of the period.",
        )
        .default(false),
        key(
            "unfiltered",
            Boolean,
            "The list by time has neither a filter nor an order, so all of it is read.",
        )
        .default(false),
        key(
            "lag",
            Duration,
            "How far the list by time is behind. Live reconciliation ends that long ago.",
        )
        .default("0s"),
        key(
            "longest_period",
            Duration,
            "The longest period that one request may name. A longer one is read in parts.",
        ),
        key(
            "location_parameter",
            Text,
            "The query parameter of a list by time that covers one location. The list is read for \
             each `fields.location` of your paid payments.",
        ),
        key(
            "headers",
            Shape::map("HEADER", Text),
            "HTTP headers for this request only.",
        ),
        key(
            "consistency",
            Shape::choice(&["strong", "search"]),
            "A `strong` look-up never misses a charge that exists. A `search` may lag, so \
             its empty result proves nothing.",
        )
        .required(),
        key(
            "object",
            Text,
            "The `[objects.NAME]` that the look-up returns.",
        )
        .default_is("the main object"),
        key(
            "use",
            Shape::choice(&["always", "if_used", "reconciliation_too", "lookups_only"]),
            "`if_used` sends it only if your database stores or links through its object. \
             `reconciliation_too` always sends it, and makes it the list for live \
             reconciliation. `lookups_only` keeps a list out of live reconciliation.",
        )
        .default("always"),
        key(
            "values",
            Shape::choice(&["any", "plain", "digits", "hex"]),
            "With `plain`, ids with special characters are not sent. Use it where an id \
             becomes part of a search expression. With `digits`, only numbers are sent, and with \
             `hex` only hexadecimal digits and hyphens.",
        )
        .default("any"),
        key(
            "optional",
            Boolean,
            "Marks a `search` list by key or order whose filter the provider may not have. \
             A response that rejects or ignores the filter is discarded. In `[[changes]]`, \
             such a list is reported as not covered. A look-up of another `object` by an id may be \
             optional too, for a key that may lack the right to it.",
        )
        .default(false),
        key(
            "not_found",
            OneOrMore(not_found()),
            "The responses of this look-up that mean that the object does not exist.",
        )
        .default_is("the top-level `[not_found]`, for one object"),
        key(
            "paging",
            Table(paging()),
            "How the next page of a list is requested. Without it, a list is not known to \
             be complete.",
        ),
    ]
}

fn capacity() -> Vec<Key> {
    let count = || Shape::Integer;
    let any_of = vec![
        key(
            "parameter",
            Text,
            "The query parameter of a search whose values are joined.",
        )
        .required(),
        key(
            "separator",
            Text,
            "The text between two values, such as ` OR `.",
        )
        .required(),
        key(
            "most",
            count(),
            "The number of values that one search may have.",
        )
        .required(),
    ];
    vec![
        key(
            "requests_per_second",
            count(),
            "The most requests in one second. A key in test mode gets half of it. Leave room for \
 your service, which shares the provider's limit.",
        )
        .default(10),
        key(
            "searches_per_second",
            count(),
            "A lower rate for look-ups with `consistency = \"search\"`.",
        ),
        key(
            "any_of",
            Table(any_of),
            "Lets one search cover several payments. A payment for which it finds nothing is \
 searched for again alone.",
        ),
    ]
}

fn paging() -> Vec<Key> {
    vec![
        key(
            "cursor",
            Text,
            "A JSON pointer to the next page's cursor, `last_ref` for the id of the \
             page's last item, `offset` for the number of items so far, or `page` for a page \
             number.",
        )
        .required(),
        key(
            "parameter",
            Text,
            "The query parameter that takes the cursor.",
        )
        .required(),
        key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow. `last_ref` requires it.",
        )
        .default_is("a cursor means that there is more"),
        key(
            "link",
            Boolean,
            "The cursor is the next page's address. Only `parameter` is taken from it.",
        )
        .default(false),
        key(
            "total",
            Pointer,
            "The number of all items for `offset`, or of all pages for `page`.",
        ),
        key(
            "size",
            Integer,
            "The number of items on a full page. Without `total` and `more`, a shorter page is \
             the last.",
        )
        .default_is("an empty page is the last"),
        key("first", Integer, "The number of the first page.").default(1),
    ]
}

fn events() -> Vec<Key> {
    vec![
        key(
            "path",
            Text,
            "The path and query of the list, with `{from}` and `{to}`.",
        )
        .required(),
        key(
            "type_parameter",
            Text,
            "The query parameter that selects event types.",
        )
        .required(),
        key(
            "page_parameter",
            Text,
            "The query parameter that takes the id of the previous page's last event.",
        )
        .required(),
        key("items", Pointer, "The list in the response.").required(),
        key(
            "more",
            Pointer,
            "The boolean that says whether more pages follow.",
        )
        .required(),
        key("id", Pointer, "The id of an event.").required(),
        key("type", Pointer, "The type of an event.").required(),
        key(
            "charge",
            Pointers,
            "The ids of the charge that an event is about.",
        )
        .required(),
        key(
            "undelivered",
            Pointer,
            "The number of an event's deliveries that have not succeeded.",
        ),
        key(
            "resend",
            Text,
            "A sentence that tells the operator how to send an event again.",
        ),
        key(
            "paid",
            Tables(paid()),
            "The event types that announce a paid charge.",
        )
        .required(),
    ]
}

fn paid() -> Vec<Key> {
    vec![
        key("type", Text, "The type of the event.").required(),
        key(
            "id_prefix",
            Text,
            "The prefix of the ids of the object that the event is about.",
        )
        .required(),
    ]
}
