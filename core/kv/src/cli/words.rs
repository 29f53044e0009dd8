//! Repairs what the shell has done to a pasted command line.

use std::ffi::OsString;

/// Joins the value of `--peers` again, which the shell cuts at the spaces after its commas. Its end would else pass for a key.
pub(super) fn with_whole_lists(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let (mut words, mut joined) = (words.into_iter().peekable(), Vec::<OsString>::new());
    while let Some(mut word) = words.next() {
        // The remaining words are operands, or belong to the watched program.
        if word == "--" || (word == "watch" && joined.len() == 1) {
            joined.extend([word].into_iter().chain(words));
            break;
        }
        let is_list = word.to_string_lossy().starts_with("--peers=")
            || joined.last().is_some_and(|flag| flag == "--peers");
        while is_list
            && word.to_string_lossy().ends_with(',')
            && let Some(more) = words.next_if(ends_with_port)
        {
            word.push(more);
        }
        joined.push(word);
    }
    joined
}

fn ends_with_port(word: &OsString) -> bool {
    let word = word.to_string_lossy();
    let parts = word.rsplit_once(':');
    parts.is_some_and(|(_, port)| port.starts_with(char::is_numeric))
}
