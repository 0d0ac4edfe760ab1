//! Parses `[auth]` of an adapter.

use payments::environment::LiveOrTestMode;

use super::{
    headers, optional_text, parse_keyword, parse_optional_value, parse_plain_text,
    parse_required_value,
};
use crate::adapter::auth::{Auth, ProviderAuthScheme};
use crate::adapter::auth::{SignedStatusQuery, TokenLoginKind};
use crate::declared::TomlSection;

const AUTH_SCHEME_KEYWORDS: [(&str, ProviderAuthScheme); 7] = [
    ("header", ProviderAuthScheme::Header),
    ("basic", ProviderAuthScheme::Basic),
    ("paypal", ProviderAuthScheme::Login(TokenLoginKind::PayPal)),
    (
        "airwallex",
        ProviderAuthScheme::Login(TokenLoginKind::Airwallex),
    ),
    (
        "vnpay",
        ProviderAuthScheme::Signed(SignedStatusQuery::VnPay),
    ),
    ("momo", ProviderAuthScheme::Signed(SignedStatusQuery::MoMo)),
    (
        "zalopay",
        ProviderAuthScheme::Signed(SignedStatusQuery::ZaloPay),
    ),
];

pub fn parse_auth_section(mut section: TomlSection<'_>) -> Auth {
    let header = optional_text(&mut section, "header");
    let auth = Auth {
        source: None,
        scheme: parse_optional_value(&mut section, "scheme", |word| {
            parse_keyword(word, &AUTH_SCHEME_KEYWORDS)
        }),
        variable: parse_required_value(&mut section, "env", parse_plain_text),
        user_variable: optional_text(&mut section, "user_env"),
        user_header: parse_optional_value(&mut section, "user_header", |name| {
            headers::validate_header_name(name, header.as_deref()).map(|_| Some(name.to_owned()))
        }),
        header: header.unwrap_or_else(|| "Authorization".to_owned()),
        prefix: parse_optional_value(&mut section, "prefix", parse_plain_text),
        refused: section.parse_string_list("refuse", parse_plain_text),
        modes: [
            ("live", LiveOrTestMode::Live),
            ("test", LiveOrTestMode::Test),
        ]
        .into_iter()
        .flat_map(|(key, mode)| {
            section.parse_string_list(key, |prefix| Ok((mode, prefix.to_owned())))
        })
        .collect(),
        warning: optional_text(&mut section, "warning"),
    };
    let needs_user = auth.accepts_second_credential() && auth.scheme != ProviderAuthScheme::Basic;
    let mistake = match auth.user_variable {
        None if needs_user => Some("this scheme needs a second credential; name it in `user_env`"),
        Some(_) if !auth.accepts_second_credential() => {
            Some("`user_env` would not be sent; set `user_header`, or scheme = \"basic\"")
        }
        None | Some(_) => None,
    };
    if let Some(mistake) = mistake {
        section.report_error(&section.source_span(), mistake);
    }
    section.report_unknown_keys();
    auth
}
