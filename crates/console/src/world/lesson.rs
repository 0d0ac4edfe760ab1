//! The content of drills as plain data, which the caller provides.

/// The task of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Job {
    /// Look up and finish records.
    Finish,
    /// Diagnose the incident. No action of this console resolves it.
    Understand,
}

/// A rule that detects the mistake, and when it does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caught {
    /// The rule's id: `I5`.
    pub rule: String,
    pub when: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lesson {
    pub name: String,
    pub sentence: String,
    pub job: Job,
    pub must_see: Vec<String>,
    pub should_do: Vec<String>,
    pub must_not: Vec<String>,
    /// The rules that would detect the incident, or the most common mistake in handling it.
    pub caught_by: Vec<Caught>,
}

/// A drill on the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    pub name: String,
    /// A one-sentence description.
    pub sentence: String,
}

/// The available drills and the one that is running.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Practice {
    pub drills: Vec<Offer>,
    /// The name by which this program is run in a shell.
    pub program: String,
    /// The drill that this console was started for.
    pub lesson: Option<Lesson>,
}
