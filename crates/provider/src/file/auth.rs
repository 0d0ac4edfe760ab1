//! Parses `[auth]` of an adapter.

use payments::evidence::Mode;

use super::{headers, one_of, optional_text, required, text, value};
use crate::auth::{Auth, Scheme};
use crate::declared::Section;
use crate::fixed::{Login, StatusQuery};

const SCHEMES: [(&str, Scheme); 7] = [
    ("header", Scheme::Header),
    ("basic", Scheme::Basic),
    ("paypal", Scheme::Login(Login::PayPal)),
    ("airwallex", Scheme::Login(Login::Airwallex)),
    ("vnpay", Scheme::Signed(StatusQuery::VnPay)),
    ("momo", Scheme::Signed(StatusQuery::MoMo)),
    ("zalopay", Scheme::Signed(StatusQuery::ZaloPay)),
];

pub fn read(mut section: Section<'_>) -> Auth {
    let header = optional_text(&mut section, "header");
    let auth = Auth {
        scheme: value(&mut section, "scheme", |word| one_of(word, &SCHEMES)),
        variable: required(&mut section, "env", text),
        user_variable: optional_text(&mut section, "user_env"),
        user_header: value(&mut section, "user_header", |name| {
            headers::free_name(name, header.as_deref()).map(|_| Some(name.to_owned()))
        }),
        header: header.unwrap_or_else(|| "Authorization".to_owned()),
        prefix: value(&mut section, "prefix", text),
        refused: section.parsed_texts("refuse", text),
        modes: [("live", Mode::Live), ("test", Mode::Test)]
            .into_iter()
            .flat_map(|(key, mode)| {
                section.parsed_texts(key, |prefix| Ok((mode, prefix.to_owned())))
            })
            .collect(),
        warning: optional_text(&mut section, "warning"),
    };
    let needs_user = auth.takes_user() && auth.scheme != Scheme::Basic;
    let mistake = match auth.user_variable {
        None if needs_user => Some("this scheme needs a second credential; name it in `user_env`"),
        Some(_) if !auth.takes_user() => {
            Some("`user_env` would not be sent; set `user_header`, or scheme = \"basic\"")
        }
        None | Some(_) => None,
    };
    if let Some(mistake) = mistake {
        section.wrong(&section.place(), mistake);
    }
    section.close();
    auth
}
