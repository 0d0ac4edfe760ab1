//! `paging` and `not_found`, which say how a list goes on and how a provider says that it has nothing.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::adapter::{NotFoundPattern, NotFoundProof, PaginationCursorSource, Paging};
use crate::json::JsonPointer;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PagingSection {
    /// A JSON pointer to the next page's cursor, `last_ref` for the id of the page's last item, `offset` for the number
    /// of items so far, or `page` for a page number.
    cursor: String,
    /// The query parameter that takes the cursor.
    parameter: String,
    /// The boolean that says whether more pages follow. `last_ref` requires it. Default: a cursor means that there is
    /// more.
    more: Option<JsonPointer>,
    /// The cursor is the next page's address. Only `parameter` is taken from it.
    #[serde(default)]
    link: bool,
    /// The number of all items for `offset`, or of all pages for `page`.
    total: Option<JsonPointer>,
    /// The number of items on a full page. Without `total` and `more`, a shorter page is the last. Default: an empty
    /// page is the last.
    size: Option<u64>,
    /// The number of the first page.
    #[schemars(extend("default" = 1))]
    first: Option<u64>,
}

impl TryFrom<PagingSection> for Paging {
    type Error = &'static str;

    fn try_from(section: PagingSection) -> Result<Self, Self::Error> {
        let cursor = match (section.cursor.as_str(), JsonPointer::parse(&section.cursor)) {
            ("last_ref", _) if section.more.is_none() && section.size.is_none() => {
                return Err(
                    "\"last_ref\" needs `more` or `size`, because nothing else shows where the list ends",
                );
            }
            ("last_ref", _) => PaginationCursorSource::LastRef,
            ("offset", _) => PaginationCursorSource::Offset,
            ("page", _) => PaginationCursorSource::Page {
                first: section.first.unwrap_or(1),
            },
            (_, Ok(pointer)) if section.link => PaginationCursorSource::InLink(pointer),
            (_, Ok(pointer)) => PaginationCursorSource::At(pointer),
            (_, Err(_)) => {
                return Err(
                    "`cursor` must be \"last_ref\", \"offset\", \"page\" or a JSON pointer",
                );
            }
        };
        Ok(Self {
            more: section.more,
            cursor,
            parameter: section.parameter,
            total: section.total,
            size: section.size,
        })
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotFoundSection {
    /// The HTTP status, which is 200 or from 400 to 499.
    status: u16,
    /// The field of the response that has the error code.
    pointer: Option<JsonPointer>,
    /// The error code that means that the object does not exist.
    value: Option<String>,
    /// Matches a response without content, in place of `pointer` and `value`.
    #[serde(default)]
    empty: bool,
    /// Set it to `false` if the provider may give this response for a payment that exists.
    #[schemars(extend("default" = true))]
    proof: Option<bool>,
}

impl TryFrom<NotFoundSection> for NotFoundPattern {
    type Error = &'static str;

    fn try_from(section: NotFoundSection) -> Result<Self, Self::Error> {
        if !matches!(section.status, 200 | 400..500) {
            return Err("`status` must be an HTTP status such as 404");
        }
        let code = section.pointer.zip(section.value);
        if section.empty == code.is_some() {
            return Err(
                "give `pointer` and `value` of the provider's error code, or else empty = true",
            );
        }
        let proof = match section.proof {
            Some(true) | None => NotFoundProof::Absence,
            Some(false) => NotFoundProof::None,
        };
        Ok(Self {
            status: section.status,
            code,
            proof,
        })
    }
}
