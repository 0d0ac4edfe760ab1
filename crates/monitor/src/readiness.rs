//! Whether a resume would work, as far as that can be known before an incident.

pub mod comparison;

pub(crate) const REFUSED_HEADLINE: &str = "A resume would be refused";
pub(crate) const INCOMPLETE_HEADLINE: &str = "A resume would leave something out";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessProblem {
    /// What is wrong, as a clause without a full stop.
    pub what: String,
    /// A phrase that follows "To fix it,".
    pub fix: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Readiness {
    /// What keeps a resume from starting: the configuration, the installation or an operator's privileges.
    pub mismatches: Vec<ReadinessProblem>,
    /// What would reject the writes of a resume.
    pub obstacles: Vec<ReadinessProblem>,
    /// What the service has begun to write since the installation, and a resume would not.
    pub omissions: Vec<ReadinessProblem>,
    /// Sentences, without their full stops, that raise no alarm.
    pub remarks: Vec<String>,
}

impl ReadinessProblem {
    fn message(&self, headline: &str) -> String {
        format!("{headline}: {}. To fix it, {}.", self.what, self.fix)
    }
}

impl Readiness {
    /// Returns a message for each problem of the writes, and for each remark.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let obstacles = self
            .obstacles
            .iter()
            .map(|problem| problem.message(REFUSED_HEADLINE));
        let omissions = self
            .omissions
            .iter()
            .map(|problem| problem.message(INCOMPLETE_HEADLINE));
        obstacles
            .chain(omissions)
            .chain(self.remarks.iter().map(|remark| format!("{remark}.")))
    }
}
