//! Mistakes in `[responses]`.

use std::path::Path;

use config::ConfigError;

fn read_config(text: &str) -> Result<config::Config, ConfigError> {
    config::parse_config(Path::new("/c/unstuck.toml"), text, &|path| {
        Err(ConfigError::Missing(path.to_owned()))
    })
}

#[test]
fn a_mistake_names_its_line_and_what_to_write() {
    let prometheus = "[responses.prometheus]\nurl = 'https://p.test'";
    for (text, line, advice) in [
        ("[responses]", 1, "Add file = "),
        ("[responses]\nfile = 'a'\ncommand = ['b']", 1, "keep one"),
        ("[responses]\ncommand = 'kubectl logs'", 2, "must be a list"),
        ("[responses]\ncommand = []", 2, "is empty"),
        ("[responses]\nfile = 'a'\nformat = 'csv'", 3, "logfmt"),
        ("[responses]\nfile = 'a'\npath = ['/p']", 3, "mean `paths`"),
        (
            "[responses]\nfile = 'a'\npaths = ['/p.*']",
            3,
            "one whole segment",
        ),
        ("[responses]\nfile = 'a'\ntime_zone = 'CET'", 3, "an offset"),
        (
            "[responses]\nfile = 'a'\nfields.code = 'c'",
            3,
            "the valid keys are: time",
        ),
        (prometheus, 1, "`responses.prometheus.query` is missing"),
        (
            &format!("{prometheus}\nquery = 'rate(a[1m])'"),
            3,
            "Add values",
        ),
        (
            &format!("{prometheus}\nquery = 'sum(a)'\nvalues = 'counter'"),
            3,
            "only select",
        ),
        (
            &format!("[responses]\npaths = []\n{prometheus}\nquery = 'a'"),
            2,
            "only to a log",
        ),
        (
            "[responses.prometheus]\nurl = 'http://p.test'\nquery = 'a'",
            2,
            "allow_http = true",
        ),
    ] {
        let error = read_config(text).unwrap_err().to_string();
        assert!(error.contains(&format!("unstuck.toml:{line}: ")), "{error}");
        assert!(error.contains(advice), "{error}");
    }
    let allowed = "[responses.prometheus]\nurl = 'http://p.test'\nquery = 'a'\nallow_http = true";
    assert!(read_config(allowed).unwrap().responses.is_some());
}
