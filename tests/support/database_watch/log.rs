//! A PostgreSQL log as entries: one message each, however many lines it has.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

const LEVELS: [&str; 19] = [
    "LOG",
    "DETAIL",
    "STATEMENT",
    "ERROR",
    "CONTEXT",
    "HINT",
    "QUERY",
    "LOCATION",
    "INFO",
    "NOTICE",
    "WARNING",
    "FATAL",
    "PANIC",
    "DEBUG",
    "DEBUG1",
    "DEBUG2",
    "DEBUG3",
    "DEBUG4",
    "DEBUG5",
];

/// The size of a page of the file cache.
const PAGE: u64 = 4_096;

/// One message of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub pid: u32,
    pub user: String,
    pub database: String,
    pub application: String,
    pub level: String,
    pub text: String,
}

impl Entry {
    /// Parses `TIME pid=… user=… db=… app=… LEVEL:  text`. Further lines of the text begin with a tab.
    ///
    /// This runs on every line that the server logs, where a regular expression with captures is too slow.
    fn from_line(line: &str) -> Option<Self> {
        if !line.as_bytes().first()?.is_ascii_digit() {
            return None;
        }
        // A name may contain spaces, so each field ends where the next one begins.
        let (_time, rest) = line.split_once(" pid=")?;
        let (pid, rest) = rest.split_once(" user=")?;
        let (user, rest) = rest.split_once(" db=")?;
        let (database, rest) = rest.split_once(" app=")?;
        rest.match_indices(':').find_map(|(colon, _)| {
            let (head, tail) = rest.split_at(colon);
            let text = tail.strip_prefix(":  ")?;
            let (application, level) = head
                .rsplit_once(' ')
                .filter(|(_, level)| LEVELS.contains(level))?;
            Some(Self {
                pid: pid.parse().ok()?,
                user: user.to_owned(),
                database: database.to_owned(),
                application: application.to_owned(),
                level: level.to_owned(),
                text: text.to_owned(),
            })
        })
    }

    /// The statement this entry shows: one that was sent, or one that an error speaks of.
    pub fn statement(&self) -> Option<&str> {
        match self.level.as_str() {
            "LOG" => {
                // `execute sqlx_s_3: …`, `execute <unnamed>: …`, `execute fetch from a/b: …` or `statement: …`.
                let (kind, sql) = self.text.split_once(':')?;
                sql.strip_prefix(' ')
                    .filter(|_| kind == "statement" || kind.starts_with("execute "))
            }
            "STATEMENT" => Some(&self.text),
            _ => None,
        }
    }
}

/// Reads a growing log, from where it was left.
pub struct Follower {
    path: PathBuf,
    offset: u64,
    last: Option<Entry>,
}

impl Follower {
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            offset: 0,
            last: None,
        }
    }

    /// The entries since the last time. A text that went on meanwhile comes again, whole.
    pub fn entries(&mut self) -> Vec<Entry> {
        let mut fresh = String::new();
        // The server writes an entry in one piece, but a reader sees a long one grow page by page. A page may end with one of
        // the statement's own line ends, so a log that ends at a page boundary gets time to go on.
        let mut waits_at_boundary = 0;
        loop {
            self.read_on(&mut fresh);
            let may_go_on = self.offset.is_multiple_of(PAGE) && waits_at_boundary < 500;
            if fresh.is_empty() || (fresh.ends_with('\n') && !may_go_on) {
                break;
            }
            waits_at_boundary += 1;
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        self.split(&fresh)
    }

    fn read_on(&mut self, fresh: &mut String) {
        // Gone with its server: what it said until then was read, or nobody can read it.
        let Ok(mut file) = File::open(&self.path) else {
            return;
        };
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(self.offset))
            .expect("a log can be read from anywhere");
        file.read_to_end(&mut bytes).expect("the log can be read");
        self.offset += u64::try_from(bytes.len()).expect("a length");
        fresh.push_str(&String::from_utf8_lossy(&bytes));
    }

    fn split(&mut self, fresh: &str) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut open = self.last.take();
        let mut changed = false;
        for line in fresh.lines() {
            if let Some(entry) = Entry::from_line(line) {
                entries.extend(open.replace(entry).filter(|_| changed));
                changed = true;
            } else if let Some(entry) = &mut open {
                entry.text.push('\n');
                entry.text.push_str(line.strip_prefix('\t').unwrap_or(line));
                changed = true;
            }
        }
        self.last.clone_from(&open);
        entries.extend(open.filter(|_| changed));
        entries
    }
}

#[test]
fn statements_of_many_lines_are_one_and_executions_are_seen() {
    let at = "2026-11-30 18:35:01.123 UTC";
    let text = format!(
        "{at} pid=7 user=console_x db=d app=unstuck LOG:  execute sqlx_s_2: DELETE\n\tFROM payments\n\
         {at} pid=7 user=console_x db=d app=unstuck DETAIL:  parameters: $1 = 'statement: DELETE'\n\
         {at} pid=8 user=postgres db=d app=psql, of LOG: LOG:  statement: SELECT 1\n\
         {at} pid=7 user=console_x db=d app=unstuck ERROR:  permission denied\n\
         {at} pid=7 user=console_x db=d app=unstuck STATEMENT:  TRUNCATE payments\n"
    );
    let mut follower = Follower::new(PathBuf::new());
    let entries = follower.split(&text);
    let output: Vec<_> = entries.iter().filter_map(Entry::statement).collect();
    assert_eq!(
        output,
        ["DELETE\nFROM payments", "SELECT 1", "TRUNCATE payments"]
    );
    assert_eq!(
        (
            entries[0].pid,
            entries[0].application.as_str(),
            entries.len()
        ),
        (7, "unstuck", 5)
    );
    assert_eq!(
        follower.split("\tCASCADE\n")[0].text,
        "TRUNCATE payments\nCASCADE"
    );
    assert_eq!(follower.split(""), Vec::new());
}

#[test]
fn a_user_with_a_space_in_its_name_begins_an_entry_of_its_own() {
    let at = "2026-11-30 18:35:01.123 UTC";
    let text = format!(
        "{at} pid=7 user=kim db=d app=unstuck LOG:  statement: SELECT 1\n\
         {at} pid=8 user=KIM _x db=d app=unstuck-lab LOG:  execute sqlx_s_2: SELECT 2\n"
    );
    let entries = Follower::new(PathBuf::new()).split(&text);
    let statements: Vec<_> = entries.iter().filter_map(Entry::statement).collect();
    assert_eq!(statements, ["SELECT 1", "SELECT 2"]);
    assert_eq!(entries[1].user, "KIM _x");
}
