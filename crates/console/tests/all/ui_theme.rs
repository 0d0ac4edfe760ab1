//! Tests of loading and validating themes.

#![expect(clippy::disallowed_methods, reason = "a test lists the theme files")]
#![expect(clippy::disallowed_types, reason = "these tests check the colours")]

use controls::theme::*;
use ratatui::style::Color;

#[test]
fn every_embedded_theme_is_whole_and_every_file_is_embedded() {
    for (name, _) in BUILT_IN_THEMES {
        let theme = Theme::load_built_in(name).expect(name);
        assert_eq!(theme.name(), *name);
    }
    let mut found: Vec<String> = std::fs::read_dir("../../themes")
        .expect("themes")
        .map(|f| {
            f.expect("file")
                .path()
                .file_stem()
                .expect("name")
                .to_string_lossy()
                .into_owned()
        })
        .collect();
    found.sort();
    assert_eq!(
        found,
        BUILT_IN_THEMES.iter().map(|(n, _)| *n).collect::<Vec<_>>()
    );
}

#[test]
fn mono_has_no_colour_and_keeps_meanings_apart() {
    let mono = Theme::monochrome();
    for role in StyleRole::ALL {
        let style = mono.style(*role);
        assert!(style.fg.is_none_or(|c| c == Color::Reset), "{role:?}");
        assert!(style.bg.is_none_or(|c| c == Color::Reset), "{role:?}");
    }
    for role in [
        StyleRole::Selected,
        StyleRole::Lost,
        StyleRole::BandProduction,
        StyleRole::Write,
        StyleRole::Critical,
        StyleRole::Unknown,
    ] {
        assert!(
            !mono.style(role).add_modifier.is_empty(),
            "{role:?} must show without colour"
        );
    }
}

#[test]
fn a_theme_that_inherits_itself_is_refused() {
    let files = [("a", "inherits = \"b\""), ("b", "inherits = \"a\"")];
    let error = Theme::from_files("a", &files).expect_err("a loop");
    assert_eq!(
        error,
        ThemeError::InheritsItself {
            name: "a".into(),
            chain: "a > b > a".into()
        }
    );
}

#[test]
fn mistakes_are_named() {
    let unknown = [("a", "[roles]\nsparkle = { fg = \"red\" }")];
    std::assert_matches!(
        Theme::from_files("a", &unknown),
        Err(ThemeError::UnknownRole { .. })
    );
    let word = [("a", "[roles]\nnormal = { fg = \"#ff0000\" }")];
    std::assert_matches!(
        Theme::from_files("a", &word),
        Err(ThemeError::UnknownWord { .. })
    );
    std::assert_matches!(
        Theme::from_files("a", &[("a", "")]),
        Err(ThemeError::MissingRole { .. })
    );
}

#[test]
fn text_that_cannot_be_read_on_the_ground_of_its_theme_is_refused() {
    let own = |base: &str, colour: u8| {
        let text = format!("inherits = \"{base}\"\n[roles]\ncaution = {{ fg = \"{colour}\" }}");
        Theme::from_files("ours", &[BUILT_IN_THEMES, &[("ours", &text)]].concat())
            .map(|_| ())
            .map_err(|why| why.to_string())
    };
    assert_eq!((own("dark", 226), own("light", 17)), (Ok(()), Ok(())));
    assert!(
        own("light", 226)
            .unwrap_err()
            .contains("\"caution\" on colour 231 has a contrast of 1.1")
    );
    assert!(
        own("dark", 245).unwrap_err().contains("on colour 237"),
        "the selected row is a ground too"
    );
}

#[test]
fn the_theme_for_an_unknown_background_can_be_read_on_black_and_on_white() {
    let theme = Theme::for_background(Background::NotKnown);
    assert_eq!(theme.name(), "neutral");
    for role in StyleRole::ALL {
        let style = theme.style(*role);
        assert!(
            style.bg.is_none() || style.fg.is_some(),
            "{role:?} has the terminal's text on a ground of ours"
        );
        let is_text = !matches!(role, StyleRole::Border | StyleRole::Chart);
        if let (Some(Color::Indexed(index)), None, true) = (style.fg, style.bg, is_text) {
            let own = palette_colour_luminance(index).unwrap() + 0.05;
            let (on_black, on_white) = (own / 0.05, 1.05 / own);
            assert!(
                on_black.min(on_white) >= 4.3,
                "{role:?}: {on_black}, {on_white}"
            );
        }
    }
}
