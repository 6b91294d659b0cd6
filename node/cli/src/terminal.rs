//! Keeps text from servers, services and other clients from controlling the operator's terminal.

/// Writes a line to standard error.
macro_rules! note {
    ($($argument:tt)*) => {
        $crate::terminal::write_note(&format!($($argument)*))
    };
}

#[expect(clippy::print_stderr, reason = "the only place")]
pub fn write_note(text: &str) {
    eprintln!("{}", escape_controls(text));
}

/// Line feeds and tabs stay. The escapes are those of JSON, so a document keeps its meaning.
pub fn escape_controls(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() && !matches!(character, '\n' | '\t') {
            escaped += &format!("\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_control_characters_are_escaped() {
        assert_eq!(escape_controls("\t\"é\" \\ \x1b[2J\r\n"), "\t\"é\" \\ \\u001b[2J\\u000d\n");
        let document = serde_json::json!({"text": "\u{9b}2J\u{7f}"});
        assert_eq!(escape_controls(&document.to_string()).parse::<serde_json::Value>().unwrap(), document);
    }
}
