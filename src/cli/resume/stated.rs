//! Turns the file of `--stated` into statements about records.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::payment_id;
use crate::cli::out::Failure;
use engine::act::session::{OperatorSession, RecordProcessingError};
use payments::evidence::Statement;
use payments::ids::RecordId;
use settlement::statements::{PaymentName, StatedLine, read_statements};

/// A line that no step was planned for.
#[derive(Debug)]
pub struct UnusableLine {
    number: u64,
    why: String,
}

impl UnusableLine {
    pub fn sentence(&self) -> String {
        format!("Line {} is left out, because {}.", self.number, self.why)
    }

    pub fn to_json(&self) -> Value {
        json!({ "line": self.number, "why": self.why })
    }
}

#[derive(Debug, Default)]
pub struct StatedFile {
    pub statements: BTreeMap<RecordId, Statement>,
    pub unusable: Vec<UnusableLine>,
}

struct NumberedStatement {
    number: u64,
    statement: Statement,
}

pub fn read_lines(file: &Path) -> Result<Vec<StatedLine>, Failure> {
    let name = file.display();
    let lines = read_statements(file)
        .map_err(|why| Failure::problem_or_refusal(format!("No plan. {name}: {why}.")))?;
    if lines.is_empty() {
        return Err(Failure::problem_or_refusal(format!(
            "No plan, because {name} states nothing. In its column charge, write each charge's id, or {} if the \
             provider confirms that there is none.",
            Statement::NO_CHARGE
        )));
    }
    Ok(lines)
}

/// Finds the record of each line.
pub async fn resolve(
    lines: Vec<StatedLine>,
    session: &OperatorSession,
) -> Result<StatedFile, Failure> {
    let mut file = StatedFile::default();
    let mut by_record: BTreeMap<RecordId, Vec<NumberedStatement>> = BTreeMap::new();
    for StatedLine { number, content } in lines {
        let stated = match content {
            Ok(stated) => stated,
            Err(why) => {
                file.unusable.push(UnusableLine { number, why });
                continue;
            }
        };
        let found = match stated.name {
            PaymentName::Record(id) => Ok(id),
            PaymentName::Payment(payment, scope) => {
                payment_id::resolve(session, &payment, scope.as_ref()).await?
            }
        };
        let id = match found {
            Ok(id) => id,
            Err(why) => {
                let why = why.to_string();
                file.unusable.push(UnusableLine { number, why });
                continue;
            }
        };
        let statement = stated.statement;
        by_record
            .entry(id)
            .or_default()
            .push(NumberedStatement { number, statement });
    }
    let ids = by_record.keys().cloned().collect::<Vec<_>>();
    let records = session.read_records(&ids).await;
    for ((id, lines), record) in by_record.into_iter().zip(records) {
        if matches!(record, Err(RecordProcessingError::NoRecord(_))) {
            file.leave_out(&lines, &format!("the database has no {id}"));
            continue;
        }
        file.add(id, &lines);
    }
    file.unusable.sort_by_key(|line| line.number);
    Ok(file)
}

impl StatedFile {
    fn add(&mut self, id: RecordId, lines: &[NumberedStatement]) {
        let Some(first) = lines.first() else {
            return;
        };
        if lines.iter().any(|line| line.statement != first.statement) {
            return self.leave_out(
                lines,
                &format!("the file has different statements about {id}"),
            );
        }
        self.statements.insert(id, first.statement.clone());
    }

    fn leave_out(&mut self, lines: &[NumberedStatement], why: &str) {
        for line in lines {
            let (number, why) = (line.number, why.to_owned());
            self.unusable.push(UnusableLine { number, why });
        }
    }
}
