//! `[rules]`: the folder with a team's own rules, and the rules that are switched off.

use std::io;
use std::path::{Path, PathBuf};

use mapping::own_rules::{
    CustomRule, DisabledRule, RuleFileError, RuleSettings, built_in_rule_ids,
};
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::{Mistake, Place};

use super::FilesBeside;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RulesSection {
    /// A folder with one SQL file for each of your own rules, relative to the configuration.
    folder: Option<String>,
    /// The ids of rules that are never checked, such as `["I3"]`.
    off: Vec<String>,
}

impl RulesSection {
    pub fn into_settings(self, beside: &mut FilesBeside<'_>, at: &Place<'_>) -> RuleSettings {
        let mistakes_before = beside.mistakes.len();
        let own = self
            .folder
            .map_or_default(|folder| read_folder(Path::new(&folder), beside, &at.key("folder")));
        let at = at.key("off");
        // The id of a file with a mistake is not known, so the list can be checked only when all files were read.
        if !self.off.is_empty() && beside.mistakes.len() == mistakes_before {
            let mut known = built_in_rule_ids();
            known.extend(own.iter().map(|own| own.rule.id.clone()));
            for id in self.off.iter().filter(|id| !known.contains(id)) {
                at.report(format!(
                    "{id} is not a rule that can be switched off. Choose from {}",
                    known.join(", ")
                ));
            }
        }
        let file = beside.config.file_name().unwrap_or_default().display();
        let switch_off = |id| DisabledRule {
            id,
            reason: format!("listed under `off` in [rules], {file}:{}", at.line()),
        };
        RuleSettings {
            own,
            off: self.off.into_iter().map(switch_off).collect(),
        }
    }
}

fn read_folder(folder: &Path, beside: &mut FilesBeside<'_>, at: &Place<'_>) -> Vec<CustomRule> {
    let path = beside.config.with_file_name(folder);
    let names = list_sql_files(&path).map_err(|error| {
        let (path, why) = (path.display(), error.kind());
        format!("{path} cannot be read ({why}). Name a folder, relative to this file")
    });
    let mut rules = Vec::new();
    for name in at.check(names).unwrap_or_default() {
        let file = folder.join(name);
        let rule = beside.read(&file, at, |text| parse_rule(&file, text, &rules));
        rules.extend(rule);
    }
    rules
}

/// The names of a folder's SQL files, sorted. Hidden files, such as an editor's, are left out.
fn list_sql_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let name = PathBuf::from(entry?.file_name());
        let is_sql = name
            .extension()
            .is_some_and(|extension| extension.eq_ignore_ascii_case("sql"));
        if is_sql && !name.to_string_lossy().starts_with('.') {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

fn parse_rule(file: &Path, text: &str, earlier: &[CustomRule]) -> Result<CustomRule, Vec<Mistake>> {
    let mistake = |error: RuleFileError| Mistake {
        line: error.line,
        what: error.message,
    };
    let own = CustomRule::parse(&file.to_string_lossy(), text)
        .map_err(|errors| errors.into_iter().map(mistake).collect::<Vec<_>>())?;
    let Some(other) = earlier.iter().find(|other| other.rule.id == own.rule.id) else {
        return Ok(own);
    };
    let what = format!(
        "{} is already the id of {}. Give each rule its own id",
        own.rule.id, other.rule.file
    );
    Err(vec![Mistake {
        line: own.id_line,
        what,
    }])
}
