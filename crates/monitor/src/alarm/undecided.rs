//! Keeps a mapping that is undecided from paging anybody, and from giving an all-clear. The counts stay.

use super::{Alarm, Consequence, Level};
use crate::cause::ONE_DAY;
use crate::snapshot::Snapshot;

const NEXT: &str =
    "Run unstuck init to correct the mapping, or to say that the older problems are real.";

pub(super) fn withhold_certainty(snapshot: &Snapshot, alarms: &mut Vec<Alarm>) {
    if !snapshot.is_mapping_undecided {
        return;
    }
    for alarm in &mut *alarms {
        if alarm.level == Level::Critical {
            alarm.level = Level::NotKnown;
            alarm.consequence = Some(Consequence::Other(
                "That holds only if the mapping is right, which is undecided. Run unstuck init."
                    .to_owned(),
            ));
        }
    }
    let yesterday = ONE_DAY.before(snapshot.db_now);
    let findings = snapshot.open_findings();
    let today = match findings.filter(|finding| finding.at >= yesterday).count() {
        0 => String::new(),
        1 => "By it, 1 charge of the last day differs from its row. ".to_owned(),
        count => format!("By it, {count} charges of the last day differ from their rows. "),
    };
    let what = "The mapping is undecided, because it disagrees with older payments".to_owned();
    let alarm = Alarm {
        consequence: Some(Consequence::Other(format!("{today}Run unstuck init."))),
        ..Alarm::new("mapping_undecided", Level::NotKnown, what, NEXT)
    };
    alarms.insert(0, alarm);
}
