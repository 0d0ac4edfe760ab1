//! Reads `[rules]`: the folder with a team's own rules, and the rules that are switched off.

use std::io;
use std::path::{Path, PathBuf};

use declared::{TomlFileError, TomlSection};
use mapping::own_rules::{
    CustomRule, DisabledRule, RuleFileError, RuleSettings, built_in_rule_ids,
};
use toml::Spanned;

use super::{ConfigError, ConfigMistakeInFile};

/// Reads the `[rules]` configuration section and every custom rule file. Errors in the rule files are added to
/// `in_files`.
pub fn read_rule_settings(
    config_file: &Path,
    mut section: TomlSection<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    in_files: &mut Vec<ConfigMistakeInFile>,
) -> RuleSettings {
    let mistakes_before = in_files.len();
    let mut own = Vec::new();
    if let Some(folder) = section.read_string("folder") {
        let path = config_file.with_file_name(folder.get_ref());
        let names = list_sql_files(&path).unwrap_or_else(|error| {
            let message = format!(
                "`rules.folder`: {} cannot be read ({}). Name a folder, relative to this file",
                path.display(),
                error.kind()
            );
            section.report_error(&folder.span(), message);
            Vec::new()
        });
        for name in names {
            let file = path.join(&name);
            let shown = Path::new(folder.get_ref()).join(&name);
            match read_file(&file).map(|text| parse_custom_rule_file(&shown, &text, &own)) {
                Ok(Ok(rule)) => own.push(rule),
                Ok(Err(mistakes)) => {
                    in_files.extend(
                        mistakes
                            .into_iter()
                            .map(|mistake| rule_file_error_to_config_mistake(&file, mistake)),
                    );
                }
                Err(error) => section.report_error(&folder.span(), error.to_string()),
            }
        }
    }
    let off = section.read_string_list("off");
    // The id of a file with a mistake is not known, so the list can be checked only when all files were read.
    let off = off
        .filter(|_| in_files.len() == mistakes_before)
        .map(|ids| read_switched_off_rules(config_file, &section, &ids, &own))
        .unwrap_or_default();
    section.report_unknown_keys();
    RuleSettings { own, off }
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

fn parse_custom_rule_file(
    file: &Path,
    text: &str,
    earlier: &[CustomRule],
) -> Result<CustomRule, Vec<RuleFileError>> {
    let own = CustomRule::parse(&file.to_string_lossy(), text)?;
    match earlier.iter().find(|other| other.rule.id == own.rule.id) {
        None => Ok(own),
        Some(other) => Err(vec![RuleFileError {
            line: own.id_line,
            message: format!(
                "{} is already the id of {}. Give each rule its own id",
                own.rule.id, other.rule.file
            ),
        }]),
    }
}

fn rule_file_error_to_config_mistake(file: &Path, mistake: RuleFileError) -> ConfigMistakeInFile {
    ConfigMistakeInFile {
        file: file.to_owned(),
        mistake: TomlFileError {
            line: mistake.line,
            what: mistake.message,
        },
    }
}

fn read_switched_off_rules(
    config_file: &Path,
    section: &TomlSection<'_>,
    ids: &Spanned<Vec<String>>,
    own: &[CustomRule],
) -> Vec<DisabledRule> {
    let mut known = built_in_rule_ids();
    known.extend(own.iter().map(|own| own.rule.id.clone()));
    for id in ids.get_ref().iter().filter(|id| !known.contains(id)) {
        let message = format!(
            "`rules.off`: {id} is not a rule that can be switched off. Choose from {}",
            known.join(", ")
        );
        section.report_error(&ids.span(), message);
    }
    let reason = format!(
        "listed under `off` in [rules], {}:{}",
        config_file.file_name().unwrap_or_default().display(),
        section.line_number(&ids.span())
    );
    let switch_off = |id: &String| DisabledRule {
        id: id.clone(),
        reason: reason.clone(),
    };
    ids.get_ref().iter().map(switch_off).collect()
}
