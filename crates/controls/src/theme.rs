//! Themes, which give each role a style. This is the only file that names colours.
//!
//! Theme files (`themes/<name>.toml`) are embedded and can inherit from each other. To add one, add
//! its file and a line in [`BUILT_IN_THEMES`]. A colour is a fixed index of the 256-colour palette, or the
//! name of one of the terminal's own sixteen.

#![expect(clippy::disallowed_types, reason = "colours are named here")]

use std::collections::BTreeMap;

use ratatui::style::{Color, Modifier, Style};
use serde::Deserialize;
use thiserror::Error;

pub const DEFAULT_THEME: &str = "dark";

/// Whether somebody has chosen the theme. Only the default gives way to one that suits the terminal better.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ThemeOrigin {
    Default,
    Chosen,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Background {
    Dark,
    Light,
    NotKnown,
}

/// The name and text of every built-in theme.
pub const BUILT_IN_THEMES: &[(&str, &str)] = &[
    ("ansi", include_str!("../../../themes/ansi.toml")),
    (DEFAULT_THEME, include_str!("../../../themes/dark.toml")),
    ("light", include_str!("../../../themes/light.toml")),
    ("mono", include_str!("../../../themes/mono.toml")),
    ("neutral", include_str!("../../../themes/neutral.toml")),
];

/// The purpose of a piece of text on the screen, such as a heading or a warning. The theme gives each role a style.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum StyleRole {
    Normal,
    Dim,
    /// Column and panel titles.
    Heading,
    Critical,
    Caution,
    /// The style for a value that is not known, and so is shown as neither true nor false.
    Unknown,
    /// The style for a notice, or for the information that someone has taken an action.
    Info,
    /// The style of the badge that shows the level of the worst alarm, when that level is critical.
    BadgeCritical,
    BadgeCaution,
    BadgeUnknown,
    /// The style of a check that passed. It has no colour, because a good result needs no attention.
    Good,
    /// The selected row or tab.
    Selected,
    #[strum(serialize = "band.production")]
    BandProduction,
    #[strum(serialize = "band.staging")]
    BandStaging,
    #[strum(serialize = "band.development")]
    BandDevelopment,
    /// The style of the status bar in a demo environment.
    #[strum(serialize = "band.demo")]
    BandDemo,
    #[strum(serialize = "band.unknown")]
    BandUnknown,
    /// The style of the coloured band that is shown while a recording is played back.
    #[strum(serialize = "band.replay")]
    BandReplay,
    /// The style of labels that show that a change can be made now or is under way.
    Write,
    /// The data is stale.
    Stale,
    /// The overlay for a screen whose data is stale.
    Old,
    /// The database is unreachable.
    Lost,
    /// The style of a dialog's frame.
    Dialog,
    /// The style for the name of a keyboard key that the user can press.
    Key,
    /// The style of the confirmation phrase that the operator has to type.
    Phrase,
    /// The style of the part of a confirmation phrase that the operator must read with care.
    Read,
    /// A field that takes text.
    Field,
    /// The sign `ok`, and the title of the all-clear.
    Ok,
    /// The frame of a panel without an alarm.
    Border,
    /// The ordinary bars of a chart.
    Chart,
}

/// The roles that a theme may lack, each with the role whose style it then has.
const STAND_INS: [(StyleRole, StyleRole); 3] = [
    (StyleRole::Ok, StyleRole::Good),
    (StyleRole::Border, StyleRole::Dim),
    (StyleRole::Chart, StyleRole::Info),
];

impl StyleRole {
    /// Every style role, in the order in which the theme files list them.
    pub const ALL: &'static [Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Returns the variant of this style role that is used in a badge, or the role itself if it has none.
    #[must_use]
    pub fn badge_variant(self) -> Self {
        let badges = [
            (Self::Critical, Self::BadgeCritical),
            (Self::Caution, Self::BadgeCaution),
            (Self::Unknown, Self::BadgeUnknown),
        ];
        badges
            .into_iter()
            .find(|(plain, _)| *plain == self)
            .map_or(self, |(_, badge)| badge)
    }

    /// Returns the name that this style role has in a theme file.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The reason why a theme cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ThemeError {
    #[error("there is no theme {name:?}; choose one of: {known}")]
    NoSuchTheme { name: String, known: String },
    /// The file is not a theme file.
    #[error("theme {name:?}: {why}")]
    Unreadable { name: String, why: String },
    /// The theme inherits itself through other themes.
    #[error("theme {name:?} inherits itself: {chain}")]
    InheritsItself { name: String, chain: String },
    /// The theme file names a style role that does not exist.
    #[error("theme {name:?}: unknown role {role:?}")]
    UnknownRole { name: String, role: String },
    /// The theme file uses an unknown name for a colour or a text modifier.
    #[error("theme {name:?}, role {role:?}: unknown {what} {word:?}")]
    UnknownWord {
        name: String,
        role: String,
        what: &'static str,
        word: String,
    },
    #[error(
        "theme {name:?}: {role:?} on colour {ground} has a contrast of {contrast} to 1; \
         choose colours with a contrast of at least 4.5"
    )]
    Faint {
        name: String,
        role: &'static str,
        ground: u8,
        contrast: String,
    },
    /// A style role has no style, neither in the theme nor in the themes that it inherits from.
    #[error(
        "theme {name:?} has no style for the role {role:?}; add one, or inherit from a built-in \
     theme"
    )]
    MissingRole { name: String, role: &'static str },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ThemeFile {
    inherits: Option<String>,
    terminal: Option<TerminalColours>,
    #[serde(default)]
    roles: BTreeMap<String, ThemeFileTextStyle>,
}

/// The colours of the terminals that a theme is made for.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct TerminalColours {
    text: u8,
    grounds: Vec<u8>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ThemeFileTextStyle {
    fg: Option<String>,
    bg: Option<String>,
    #[serde(default)]
    mods: Vec<String>,
}

/// A colour theme, which has a style for every kind of text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Theme {
    name: String,
    styles: BTreeMap<StyleRole, Style>,
}

impl Theme {
    /// Loads a built-in theme by name.
    ///
    /// # Errors
    /// If there is no theme of that name.
    pub fn load_built_in(name: &str) -> Result<Self, ThemeError> {
        Self::from_files(name, BUILT_IN_THEMES)
    }

    /// Loads a theme by name from the built-in files and a team's own files. `own` holds the name and text of each of
    /// the team's files.
    pub fn load_with_custom_files(
        name: &str,
        own: &[(String, String)],
    ) -> Result<Self, ThemeError> {
        let own = own
            .iter()
            .map(|(name, text)| (name.as_str(), text.as_str()));
        Self::from_files(
            name,
            &own.chain(BUILT_IN_THEMES.iter().copied())
                .collect::<Vec<_>>(),
        )
    }

    /// Returns the theme without colours, which the `NO_COLOR` environment variable selects.
    pub fn monochrome() -> Self {
        Self::load_built_in("mono").unwrap_or_else(|_| Self {
            name: "mono".into(),
            styles: BTreeMap::new(),
        })
    }

    pub fn for_background(background: Background) -> Self {
        let name = match background {
            Background::Dark => "dark",
            Background::Light => "light",
            Background::NotKnown => "neutral",
        };
        Self::load_built_in(name).unwrap_or_else(|_| Self::monochrome())
    }

    /// A theme from a set of files; the theme and all it inherits must be among them.
    ///
    /// # Errors
    /// Any [`ThemeError`].
    pub fn from_files(name: &str, files: &[(&str, &str)]) -> Result<Self, ThemeError> {
        let (mut styles, mut terminal) = (BTreeMap::new(), None);
        let mut chain: Vec<String> = Vec::new();
        let mut next = Some(name.to_owned());
        while let Some(current) = next {
            let looped = chain.contains(&current);
            chain.push(current.clone());
            if looped {
                return Err(ThemeError::InheritsItself {
                    name: name.into(),
                    chain: chain.join(" > "),
                });
            }
            let Some((_, text)) = files.iter().find(|(known, _)| *known == current) else {
                let known = files
                    .iter()
                    .map(|(known, _)| *known)
                    .collect::<Vec<_>>()
                    .join(", ");
                return Err(ThemeError::NoSuchTheme {
                    name: current,
                    known,
                });
            };
            let file: ThemeFile = toml::from_str(text).map_err(|e| ThemeError::Unreadable {
                name: current.clone(),
                why: e.to_string(),
            })?;
            for (word, look) in &file.roles {
                let role = StyleRole::ALL
                    .iter()
                    .find(|r| r.name() == word)
                    .ok_or_else(|| ThemeError::UnknownRole {
                        name: current.clone(),
                        role: word.clone(),
                    })?;
                let style = parse_style(look).map_err(|(what, word)| ThemeError::UnknownWord {
                    name: current.clone(),
                    role: role.name().into(),
                    what,
                    word,
                })?;
                // A theme overrides the themes that it inherits from.
                styles.entry(*role).or_insert(style);
            }
            (next, terminal) = (file.inherits, terminal.or(file.terminal));
        }
        for (role, stand_in) in STAND_INS {
            let style = styles.get(&stand_in).copied().unwrap_or_default();
            styles.entry(role).or_insert(style);
        }
        if let Some(role) = StyleRole::ALL
            .iter()
            .find(|role| !styles.contains_key(role))
        {
            return Err(ThemeError::MissingRole {
                name: name.into(),
                role: role.name(),
            });
        }
        let terminal = terminal.unwrap_or_default();
        let mut theme = Self {
            name: name.into(),
            styles,
        };
        theme.clone().check_contrast(&terminal).or_else(|_| {
            // A theme for another background may inherit a green that its author never chose.
            theme
                .styles
                .insert(StyleRole::Ok, theme.style(StyleRole::Good));
            theme.check_contrast(&terminal)
        })
    }

    /// Rejects a theme whose text has a contrast ratio below 4.5 to 1. Colours that the terminal chooses cannot be
    /// checked.
    fn check_contrast(self, terminal: &TerminalColours) -> Result<Self, ThemeError> {
        let own = |colour: Option<Color>| {
            colour
                .filter(|colour| *colour != Color::Reset)
                .map(|colour| {
                    if let Color::Indexed(index) = colour {
                        index
                    } else {
                        0
                    }
                })
        };
        let mut around = terminal.grounds.clone();
        // A selected row keeps the colours of its texts, unless it has a colour of its own for them.
        let selected = self.style(StyleRole::Selected);
        if selected.fg.is_none() {
            around.extend(own(selected.bg));
        }
        for (role, style) in &self.styles {
            // Frames and bars are not text.
            if matches!(role, StyleRole::Border | StyleRole::Chart) {
                continue;
            }
            for ground in own(style.bg).map_or_else(|| around.clone(), |own| vec![own]) {
                let both = palette_colour_luminance(own(style.fg).unwrap_or(terminal.text))
                    .zip(palette_colour_luminance(ground));
                if let Some(contrast) = both
                    .map(|(a, b)| (a.max(b) + 0.05) / (a.min(b) + 0.05))
                    .filter(|contrast| *contrast < 4.5)
                {
                    return Err(ThemeError::Faint {
                        name: self.name,
                        role: role.name(),
                        ground,
                        contrast: format!("{contrast:.1}"),
                    });
                }
            }
        }
        Ok(self)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn has_colour(&self, role: StyleRole) -> bool {
        self.style(role).fg.is_some()
    }

    pub fn style(&self, role: StyleRole) -> Style {
        self.styles.get(&role).copied().unwrap_or_default()
    }

    /// Returns the style of a character cell of a terminal recording. A theme without colours drops the recorded
    /// colours.
    #[expect(
        clippy::disallowed_methods,
        reason = "a recording shows the colours that were recorded"
    )]
    pub fn terminal_recording_cell_style(&self, cell: &vt100::Cell) -> Style {
        let colour = |seen: vt100::Color| match seen {
            _ if self.name == "mono" => Color::Reset,
            vt100::Color::Default => Color::Reset,
            vt100::Color::Idx(index) => Color::Indexed(index),
            vt100::Color::Rgb(red, green, blue) => Color::Rgb(red, green, blue),
        };
        let style = Style::new()
            .fg(colour(cell.fgcolor()))
            .bg(colour(cell.bgcolor()));
        let modifiers = [
            (cell.bold(), Modifier::BOLD),
            (cell.dim(), Modifier::DIM),
            (cell.italic(), Modifier::ITALIC),
            (cell.underline(), Modifier::UNDERLINED),
            (cell.inverse(), Modifier::REVERSED),
        ];
        modifiers
            .into_iter()
            .filter(|(is_on, _)| *is_on)
            .fold(style, |style, (_, modifier)| style.add_modifier(modifier))
    }
}

/// Returns the WCAG relative luminance of a palette colour, or `None` for the first sixteen, which the terminal
/// chooses.
pub fn palette_colour_luminance(index: u8) -> Option<f64> {
    let rgb = match index.checked_sub(16)? {
        grey @ 216.. => [8 + 10 * (grey - 216); 3],
        cube => [cube / 36, cube / 6 % 6, cube % 6]
            .map(|step| if step == 0 { 0 } else { 55 + 40 * step }),
    };
    let linear = |part: f64| {
        if part <= 0.03928 {
            part / 12.92
        } else {
            ((part + 0.055) / 1.055).powf(2.4)
        }
    };
    let [red, green, blue] = rgb.map(|part| linear(f64::from(part) / 255.0));
    Some(0.2126 * red + 0.7152 * green + 0.0722 * blue)
}

fn parse_style(look: &ThemeFileTextStyle) -> Result<Style, (&'static str, String)> {
    let mut style = Style::new();
    if let Some(word) = &look.fg {
        style = style.fg(parse_colour(word).ok_or(("colour", word.clone()))?);
    }
    if let Some(word) = &look.bg {
        style = style.bg(parse_colour(word).ok_or(("colour", word.clone()))?);
    }
    for word in &look.mods {
        style = style.add_modifier(parse_modifier(word).ok_or(("modifier", word.clone()))?);
    }
    Ok(style)
}

#[expect(clippy::disallowed_methods, reason = "colours are named here")]
fn parse_colour(word: &str) -> Option<Color> {
    Some(match word {
        "default" => Color::Reset,
        "black" => Color::Black,
        "red" => Color::Red,
        "green" => Color::Green,
        "yellow" => Color::Yellow,
        "blue" => Color::Blue,
        "magenta" => Color::Magenta,
        "cyan" => Color::Cyan,
        "white" => Color::Gray,
        "bright white" => Color::White,
        // The first sixteen colours are not fixed, because the terminal chooses them.
        fixed => Color::Indexed(fixed.parse().ok().filter(|index| *index >= 16)?),
    })
}

fn parse_modifier(word: &str) -> Option<Modifier> {
    Some(match word {
        "bold" => Modifier::BOLD,
        "dim" => Modifier::DIM,
        "underline" => Modifier::UNDERLINED,
        "reverse" => Modifier::REVERSED,
        _ => return None,
    })
}
