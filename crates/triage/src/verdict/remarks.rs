//! What a ticket says and asks for besides its verdict. Each file has one topic.

pub(super) mod awaited;
pub(super) mod caveats;
pub(super) mod declined;
pub(super) mod differences;
pub(super) mod labels;
pub(super) mod nearby;
pub(super) mod note;
pub(super) mod other_method;
pub(super) mod payer;
pub(super) mod proof;
pub(super) mod remark;
pub(super) mod stated;
pub(super) mod step;
pub(super) mod unattributed;
