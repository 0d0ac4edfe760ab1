//! Splits a name or a status into its words.

/// Splits a table or column name, in camel case or with any separator, into lower-case words without accents.
pub fn split_name_into_words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    let mut chars = name.chars().peekable();
    while let Some(c) = chars.next() {
        let hump = c.is_uppercase()
            && (before.is_lowercase() || chars.peek().is_some_and(|next| next.is_lowercase()));
        if !c.is_alphanumeric() || hump && before.is_alphanumeric() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| c.is_alphanumeric()) {
            word.extend(c.to_lowercase().filter_map(remove_accent));
        }
        before = c;
    }
    words.retain(|word| !word.is_empty() && !word.chars().all(|c| c.is_ascii_digit()));
    words
}

const ACCENTED_LETTERS: &[(&str, char)] = &[
    ("áàâäãåą", 'a'),
    ("çćč", 'c'),
    ("éèêëęě", 'e'),
    ("íìîïı", 'i'),
    ("ñńň", 'n'),
    ("óòôöõøő", 'o'),
    ("śşšß", 's'),
    ("úùûüůű", 'u'),
    ("źżž", 'z'),
    ("ğ", 'g'),
    ("ł", 'l'),
];

fn remove_accent(c: char) -> Option<char> {
    if c.is_ascii() {
        return Some(c);
    }
    let found = ACCENTED_LETTERS
        .iter()
        .find(|(accented, _)| accented.contains(c))
        .map(|(_, letter)| *letter);
    // A dot that lower case put on its own.
    found.or_else(|| c.is_alphanumeric().then_some(c))
}
