//! Tells the template of a folder from its documents.

/// What a template can be for, besides an abbreviation of three letters such as `adr`.
const KINDS: &str = "decision design document enhancement feature madr proposal record spec yyyymmdd";

/// Words of three letters that begin the subject of a document, as in `pod-template.md` and `add-templates/tasks.md`.
const SUBJECTS: &str = "add api app bot cli css fix job log pdf pod sms sql uri url web xml";

/// Whether a file is a template, or is in a folder of templates: `template.md`, `0000-adr-template.md`, `templates/short.md`.
/// `0101-env-in-pod-template.md` is a document.
pub fn is_template(path: &str) -> bool {
    let without_extension = path.rsplit_once('.').filter(|(_, extension)| !extension.contains('/'));
    without_extension.map_or(path, |(stem, _)| stem).split('/').any(names_template)
}

fn names_template(name: &str) -> bool {
    let name = name.to_lowercase();
    let words: Vec<&str> =
        name.split(['-', '_', '.', ' ']).filter(|word| !word.is_empty() && !is_placeholder(word)).collect();
    let has = |list: &str, word: &str| list.split(' ').any(|listed| listed == word);
    let is_abbreviation =
        |word: &str| word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_lowercase()) && !has(SUBJECTS, word);
    match words[..] {
        ["template" | "templates"] => true,
        [kind, "template" | "templates"] => is_abbreviation(kind) || has(KINDS, kind),
        ["template", kind] => matches!(kind, "adr" | "rfc") || has(KINDS, kind),
        _ => false,
    }
}

/// What stands for the number: `0000`, `nnnn` or `xxx`.
fn is_placeholder(word: &str) -> bool {
    ['0', 'n', 'x'].into_iter().any(|digit| word.trim_start_matches(digit).is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_has_no_number_and_no_subject() {
        let templates = "template.md a/0000-template.md adr-template.md ADR-000-Template.adoc _template.md templates/short.md \
            keps/NNNN-kep-template/kep.yaml proposal-templates/a.md template-rfc.md";
        let documents =
            "0101-env-in-pod-template.md 0007-template.md template-literals.md email-template.md uri-templates.md";
        assert!(templates.split(' ').all(is_template));
        assert_eq!(documents.split(' ').find(|path| is_template(path)), None);
    }
}
