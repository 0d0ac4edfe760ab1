//! What is read beside the database and joins its polls: live reconciliation, a deploy tool's log, and
//! the service's responses.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use tokio::sync::watch;

use super::live::Feed;
use super::responses::ResponseFeed;
use monitor::snapshot::{Snapshot, WhatChanged};
use payments::answer::Answer;
use payments::live::UnfinishedWindow;

/// How often the command of `[changes]` runs, how long it may take, and how much it may print.
const CHANGES_EVERY: Duration = Duration::from_secs(30);
const PATIENCE: Duration = Duration::from_secs(10);
const MOST_BYTES: u32 = 1 << 20;
const MOST_CHANGES: usize = 200;

#[derive(Default)]
pub struct Outside {
    pub live: Feed,
    /// A command for `sh` that prints what changed.
    pub changes: Option<String>,
    pub responses: Option<ResponseFeed>,
}

/// What the command printed last; `None` without one.
#[derive(Debug, Default)]
pub struct Changes(Option<Result<Vec<WhatChanged>, String>>);

impl Outside {
    pub async fn changes(&self) -> Changes {
        Changes(changes(self.changes.as_deref()).await)
    }

    /// Reads again and again, for as long as somebody listens. Returns what adds the newest to a poll.
    pub fn start(self) -> impl Fn(&mut Snapshot) + Send + Sync {
        let Self {
            live,
            changes: command,
            responses,
        } = self;
        let (publish, last) = watch::channel(Changes::default());
        tokio::spawn(async move {
            while !publish.is_closed()
                && let Some(read) = changes(command.as_deref()).await
            {
                publish.send_replace(Changes(Some(read)));
                tokio::time::sleep(CHANGES_EVERY).await;
            }
        });
        move |snapshot| {
            live.add_to(snapshot, UnfinishedWindow::HoldsSoFar);
            last.borrow().add_to(snapshot);
            if let Some(feed) = &responses {
                feed.report().add_to(snapshot);
            }
        }
    }
}

impl Changes {
    pub fn add_to(&self, snapshot: &mut Snapshot) {
        match (self.0.clone(), &mut snapshot.changes) {
            (None, _) | (_, Answer::NotKnown { .. }) => {}
            (Some(Ok(more)), Answer::Known { value, .. }) => value.extend(more),
            (Some(Ok(all)), off) => *off = Answer::known(all, snapshot.db_now),
            (Some(Err(why)), _) => {
                snapshot.remarks.push(format!(
                    "Changes may be missing: the command of [changes] {why}"
                ));
            }
        }
    }
}

async fn changes(command: Option<&str>) -> Option<Result<Vec<WhatChanged>, String>> {
    let printed = match tokio::time::timeout(PATIENCE, run(command?)).await {
        Ok(printed) => printed.map_err(|why| format!("failed: {why}")),
        Err(_) => Err(format!("took more than {} s", PATIENCE.as_secs())),
    };
    Some(printed.and_then(|text| parse(&text)))
}

async fn run(command: &str) -> std::io::Result<String> {
    let mut shell = Command::new("sh");
    shell
        .args(["-c", command])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true);
    let (mut child, mut printed) = (shell.spawn()?, Vec::new());
    if let Some(mut output) = child
        .stdout
        .take()
        .map(|output| output.take(MOST_BYTES.into()))
    {
        output.read_to_end(&mut printed).await?;
        if output.limit() == 0 {
            return Err(std::io::Error::other(
                "it prints more than 1 MiB; let it print the last day",
            ));
        }
    }
    let status = child.wait().await?;
    if status.success() {
        Ok(String::from_utf8_lossy(&printed).into_owned())
    } else {
        Err(std::io::Error::other(status.to_string()))
    }
}

/// Reads lines of time, kind and text, and keeps the newest.
fn parse(text: &str) -> Result<Vec<WhatChanged>, String> {
    let change = |line: &str| {
        let (at, rest) = line.trim().split_once(char::is_whitespace)?;
        let (kind, what) = rest.trim().split_once(char::is_whitespace)?;
        Some(WhatChanged {
            at: at.parse().ok()?,
            kind: kind.to_owned(),
            what: what.trim().chars().take(200).collect(),
            who: None,
        })
    };
    let wrong =
        |nth| format!("printed line {nth} unlike \"2026-03-02T09:00:00Z deploy payments 2.14.0\"");
    let lines = text
        .lines()
        .zip(1..)
        .filter(|(line, _)| !line.trim().is_empty());
    let mut all = lines
        .map(|(line, nth)| change(line).ok_or_else(|| wrong(nth)))
        .collect::<Result<Vec<_>, _>>()?;
    all.sort_by_key(|change| std::cmp::Reverse(change.at));
    all.truncate(MOST_CHANGES);
    Ok(all)
}
