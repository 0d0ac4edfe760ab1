//! Turns the file of `--stated` into statements about records.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::payment_id::{PaymentIndex, TypedPayment, UnclearPayment};
use crate::cli::out::Failure;
use engine::act::session::{OperatorSession, RecordProcessingError};
use payments::evidence::Statement;
use payments::ids::RecordId;
use settlement::options::TextEncoding;
use settlement::statements::{PaymentName, StatedLine, read_statements};

const CHANGED_ID_ADVICE: &str =
    "If a spreadsheet has rounded the id or dropped its zeros, import that column as text";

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

pub fn read_lines(file: &Path, encoding: Option<TextEncoding>) -> Result<Vec<StatedLine>, Failure> {
    let name = file.display();
    let lines = read_statements(file, encoding)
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

/// Finds the record of each line. Its statement is kept under the id that the database has for that record.
pub async fn resolve(
    lines: Vec<StatedLine>,
    session: &OperatorSession,
) -> Result<StatedFile, Failure> {
    let stated = lines.iter().filter_map(|line| line.content.as_ref().ok());
    let typed: Vec<_> = stated
        .filter_map(|line| typed_payment(&line.name))
        .collect();
    let index = PaymentIndex::read(session, &typed).await?;
    let mut file = StatedFile::default();
    let (mut ids, mut statements) = (Vec::new(), Vec::new());
    for StatedLine { number, content } in lines {
        match content.and_then(|line| Ok((record_named(&line.name, &index)?, line.statement))) {
            Ok((id, statement)) => {
                ids.push(id);
                statements.push(NumberedStatement { number, statement });
            }
            Err(why) => file.unusable.push(UnusableLine { number, why }),
        }
    }
    let records = session.read_records(&ids).await;
    let mut by_record: BTreeMap<RecordId, Vec<NumberedStatement>> = BTreeMap::new();
    for ((id, line), record) in ids.into_iter().zip(statements).zip(records) {
        if matches!(record, Err(RecordProcessingError::NoRecord(_))) {
            file.leave_out(
                &[line],
                &format!("the database has no {id}. {CHANGED_ID_ADVICE}"),
            );
            continue;
        }
        let id = record.map_or(id, |read| read.detail.record.id);
        by_record.entry(id).or_default().push(line);
    }
    for (id, lines) in by_record {
        file.add(id, &lines);
    }
    file.unusable.sort_by_key(|line| line.number);
    Ok(file)
}

fn typed_payment(name: &PaymentName) -> Option<TypedPayment<'_>> {
    let (id, scope) = match name {
        PaymentName::Payment(id, scope) => (id.as_str(), scope.as_ref()),
        PaymentName::Record(id) if id.is_keyless_payment() => (id.key.as_str(), None),
        PaymentName::Record(_) => return None,
    };
    Some(TypedPayment { id, scope })
}

/// Returns the record that a line names, which may not exist.
fn record_named(name: &PaymentName, index: &PaymentIndex) -> Result<RecordId, String> {
    let found = typed_payment(name).map(|typed| index.resolve(typed));
    match (found, name) {
        // The scope "payment" may also be a tenant's name.
        (Some(Ok(found)), PaymentName::Record(id)) if !found.is_keyless_payment() => Ok(id.clone()),
        (Some(Ok(id)), _) => Ok(id),
        (None | Some(Err(UnclearPayment::Unknown(_))), PaymentName::Record(id)) => Ok(id.clone()),
        (None | Some(Err(UnclearPayment::Unknown(_))), PaymentName::Payment(id, scope)) => {
            // Screens write a record as `SCOPE/KEY`.
            let record = id.as_str().split_once('/').filter(|_| scope.is_none());
            let record = record.map(|(scope, key)| RecordId::new(scope, key));
            let record = record.filter(|record| !record.is_keyless_payment());
            record.ok_or_else(|| format!("the database has no payment {id}. {CHANGED_ID_ADVICE}"))
        }
        (Some(Err(why)), _) => Err(why.to_string()),
    }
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
