//! Lowers the alarm about unknown outcomes to a warning while all of them are failed calls.
//!
//! Their clients still wait, but the provider's charges have been compared and show no money for them.

use super::{Alarm, Consequence, Level};
use crate::snapshot::{Signal, Snapshot};

const CONSEQUENCE: &str = "The provider shows no charge, and the calls seem to have failed.";

pub(super) fn downgrade_alarm(snapshot: &Snapshot, alarms: &mut [Alarm]) {
    let open = snapshot.set_aside.as_ref();
    let failed_calls = open.map_or(0, |open| open.failed_calls);
    for alarm in alarms {
        if alarm.signal == Some(Signal::Unknown) && alarm.count <= failed_calls {
            alarm.level = Level::Caution;
            alarm.consequence = Some(Consequence::Other(CONSEQUENCE.to_owned()));
        }
    }
}
