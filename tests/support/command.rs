//! Runs the real binary in its own directory, and captures its output.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

use super::launch::{Launch, binary};

/// A folder and an environment of its own: nothing of the tester's configuration or databases comes along.
pub struct Place {
    folder: TempDir,
    variables: Vec<(String, String)>,
}

impl Place {
    pub fn new() -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            variables: vec![("USER".into(), "dana".into())],
        }
    }

    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.into(), value.into()));
        self
    }

    pub fn file(self, name: &str, text: &str) -> Self {
        std::fs::write(self.path().join(name), text).unwrap();
        self
    }

    /// Returns a second machine with the same variables and configuration.
    pub fn copy(&self) -> Self {
        let configuration = std::fs::read_to_string(self.path().join("unstuck.toml")).unwrap();
        let place = Self {
            variables: self.variables.clone(),
            ..Self::new()
        };
        place.file("unstuck.toml", &configuration)
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    pub fn command(&self, words: &[&str]) -> Command {
        self.command_of(binary(), words)
    }

    /// Returns the console as it starts in this place.
    pub fn console(&self) -> Launch {
        self.in_terminal(&[])
    }

    /// Returns a command as it starts in a terminal in this place.
    pub fn in_terminal(&self, words: &[&str]) -> Launch {
        let launch = Launch::unstuck(words)
            .folder(self.path())
            .env("HOME", self.path());
        (self.variables.iter()).fold(launch, |launch, (name, value)| launch.env(name, value))
    }

    pub fn command_of(&self, program: &Path, words: &[&str]) -> Command {
        let mut command = Command::new(program);
        command
            .args(words)
            .env_clear()
            .env("HOME", self.path())
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .current_dir(self.path());
        command
    }

    pub fn run(&self, words: &[&str]) -> Ran {
        if words.starts_with(&["init", "--yes"])
            && super::team::setting("UNSTUCK_COMPARE_INIT", 0) > 0
        {
            self.assert_enter_maps_like_yes();
        }
        Ran::from(self.command(words).output().unwrap())
    }

    /// Asserts that Enter at every question of `init` gives the mapping of `--yes`. Both run on copies of this place.
    pub fn assert_enter_maps_like_yes(&self) {
        let mapping = |words: &[&str]| {
            let copy = Self {
                variables: self.variables.clone(),
                ..Self::new()
            }
            .file("answers", &"\n".repeat(200));
            for file in std::fs::read_dir(self.path())
                .unwrap()
                .map(|entry| entry.unwrap().path())
            {
                if file.is_file() {
                    std::fs::copy(&file, copy.path().join(file.file_name().unwrap())).unwrap();
                }
            }
            let answers = std::fs::File::open(copy.path().join("answers")).unwrap();
            copy.command(words).stdin(answers).output().unwrap();
            let text =
                std::fs::read_to_string(copy.path().join("unstuck.toml")).unwrap_or_default();
            let mut file: toml::Table = text.parse().unwrap();
            let schemas = file.get_mut("schemas").and_then(toml::Value::as_table_mut);
            for (_, schema) in schemas.into_iter().flatten() {
                let schema = schema.as_table_mut().unwrap();
                schema.retain(|key, _| key != "not_confirmed" && key != "finish");
            }
            // An answer that is the default is written, so that the question does not return.
            let text = file.to_string().replace("confirms = \"customer\"\n", "");
            text.replace("connected_accounts = \"listed\"\n", "")
        };
        let (yes, enter) = (mapping(&["init", "--yes"]), mapping(&["init"]));
        assert!(
            enter == yes || enter == mapping(&["init", "--yes", "--finish"]),
            "--yes:\n{yes}\nEnter:\n{enter}"
        );
    }
}

/// What a run left.
#[derive(Debug)]
pub struct Ran {
    pub code: i32,
    pub output: String,
    pub complained: String,
}

impl Ran {
    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.output).unwrap_or_else(|_| panic!("{self:?}"))
    }
}

impl From<Output> for Ran {
    fn from(output: Output) -> Self {
        Ran {
            code: output.status.code().expect("ended by itself"),
            output: String::from_utf8(output.stdout).unwrap(),
            complained: String::from_utf8(output.stderr).unwrap(),
        }
    }
}
