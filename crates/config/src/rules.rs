//! Reads `[rules]`: the folder with a team's own rules, and the rules that are switched off.

use std::io;
use std::path::{Path, PathBuf};

use declared::{Mistake, Section};
use mapping::own_rules::{OwnRule, RuleMistake, RuleSettings, SwitchedOff, built_in_ids};
use toml::Spanned;

use super::{ConfigError, Located};

/// Reads the section and every rule file. Mistakes in those files are added to `in_files`.
pub fn read(
    config_file: &Path,
    mut section: Section<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    in_files: &mut Vec<Located>,
) -> RuleSettings {
    let mistakes_before = in_files.len();
    let mut own = Vec::new();
    if let Some(folder) = section.text("folder") {
        let path = config_file.with_file_name(folder.get_ref());
        let names = sql_files(&path).unwrap_or_else(|error| {
            let message = format!(
                "`rules.folder`: {} cannot be read ({}). Name a folder, relative to this file",
                path.display(),
                error.kind()
            );
            section.wrong(&folder.span(), message);
            Vec::new()
        });
        for name in names {
            let file = path.join(&name);
            let shown = Path::new(folder.get_ref()).join(&name);
            match read_file(&file).map(|text| parse_rule(&shown, &text, &own)) {
                Ok(Ok(rule)) => own.push(rule),
                Ok(Err(mistakes)) => {
                    in_files.extend(mistakes.into_iter().map(|mistake| locate(&file, mistake)));
                }
                Err(error) => section.wrong(&folder.span(), error.to_string()),
            }
        }
    }
    let off = section.texts("off");
    // The id of a file with a mistake is not known, so the list can be checked only when all files were read.
    let off = off
        .filter(|_| in_files.len() == mistakes_before)
        .map(|ids| switched_off(config_file, &section, &ids, &own))
        .unwrap_or_default();
    section.close();
    RuleSettings {
        own,
        off,
        replacements: Vec::new(),
    }
}

/// The names of a folder's SQL files, sorted. Hidden files, such as an editor's, are left out.
fn sql_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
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

fn parse_rule(file: &Path, text: &str, earlier: &[OwnRule]) -> Result<OwnRule, Vec<RuleMistake>> {
    let own = OwnRule::parse(&file.to_string_lossy(), text)?;
    match earlier.iter().find(|other| other.rule.id == own.rule.id) {
        None => Ok(own),
        Some(other) => Err(vec![RuleMistake {
            line: own.id_line,
            message: format!(
                "{} is already the id of {}. Give each rule its own id",
                own.rule.id, other.rule.file
            ),
        }]),
    }
}

fn locate(file: &Path, mistake: RuleMistake) -> Located {
    Located {
        file: file.to_owned(),
        mistake: Mistake {
            line: mistake.line,
            what: mistake.message,
        },
    }
}

fn switched_off(
    config_file: &Path,
    section: &Section<'_>,
    ids: &Spanned<Vec<String>>,
    own: &[OwnRule],
) -> Vec<SwitchedOff> {
    let mut known = built_in_ids();
    known.extend(own.iter().map(|own| own.rule.id.clone()));
    for id in ids.get_ref().iter().filter(|id| !known.contains(id)) {
        let message = format!(
            "`rules.off`: {id} is not a rule that can be switched off. Choose from {}",
            known.join(", ")
        );
        section.wrong(&ids.span(), message);
    }
    let reason = format!(
        "listed under `off` in [rules], {}:{}",
        config_file.file_name().unwrap_or_default().display(),
        section.line_of(&ids.span())
    );
    let switch_off = |id: &String| SwitchedOff {
        id: id.clone(),
        reason: reason.clone(),
    };
    ids.get_ref().iter().map(switch_off).collect()
}
