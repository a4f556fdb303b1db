use proptest::prelude::*;

use super::*;

fn read(bytes: &[u8], name: &str) -> Option<String> {
    status(&bytes[..bytes.len().min(TOP_BYTES)], &Field::parse(name).unwrap())
}

#[track_caller]
fn check(expected: Option<&str>, texts: &[&str]) {
    for text in texts {
        assert_eq!(read(text.as_bytes(), "status").as_deref(), expected, "{text:?}");
    }
}

#[test]
fn contents_examples_and_dates_before_the_status_are_passed_over() {
    check(
        Some("Accepted"),
        &[
            "# Queues\n\n* [Status](#status)\n* [Context](#context)\n\n## Status\n\nAccepted\n",
            "# Health\n\n## Example\n\n```\nstatus: ok\n```\n\n## Status\n\nAccepted\n",
            "# Health\n\nAn example:\n\n    status: 404\n\n## Status\n\nAccepted\n",
            "# Queues\n\n## Preamble\n\n```\nStatus: Accepted\n```\n",
            "## Status\n\nDate: 2024-01-01\n\nAccepted\n",
            "| Status | Created |\n|---|---|\n| Accepted | 2020 |\n",
        ],
    );
}

#[test]
fn fields_are_found_in_all_usual_spellings() {
    check(
        Some("Last Call"),
        &[
            "---\ntitle: Queues\nstatus: Last Call\n---\n",
            "+++\ntitle = \"Queues\"\nstatus = \"Last Call\" # since May\n+++\n",
            "Number: 7\nSTATUS:     Last Call  \nType: Process\n",
            "Number: 7\nStatus: Last Call\n---\n",
            "metadata:\n  status: 'Last Call'\n",
            "# Queues\n\n* Status: Last Call\n* Date: 2024-05-01\n",
            "# Queues\n\n**Status**: Last Call\n",
            "# Queues\n\n- **Status:** *Last Call*\n",
            "> __Status__ : `Last Call`\\\n",
            "Queues\n======\n\n:Status: Last Call\n",
            "= Queues\n\nStatus:: Last Call\n",
            "{\n  \"status\": \"Last Call\",\n  \"title\": \"Queues\"\n}",
            "# Queues\n\n## Status: Last Call\n",
            "## Preamble\n\n```\nNumber: 7\nStatus: Last Call\n```\n",
            "status: Last Call # or: Final\n",
            "---\nstatus: Last Call #2 of 3\n---\n",
            "status: >-\n  Last Call\n",
            "status:\n- Last Call\n",
            "status: [\"Last Call\"]\n",
            "# Status\nstatus: Last Call\n",
            "# status: Draft\nstatus: Last Call\n",
        ],
    );
}

#[test]
fn the_first_line_below_a_heading_is_the_status() {
    check(
        Some("Accepted"),
        &[
            "# 1. Queues\n\n## Status\n\nAccepted\n\n## Context\n",
            "## 2. STATUS: ##\n \n- **Accepted**\n",
            "## Status {#status}\nAccepted",
            "Status\n------\n\nAccepted\n",
            "Status\n~~~~~~\n\nAccepted\n",
            "== Status\n\nAccepted\n",
            "**Status**\n\nAccepted\n",
            "Status:\nAccepted\n",
            "## Status\n\n<!-- One of:\nProposed, Accepted -->\n\n\"Accepted\" <!-- in May -->\n",
            "## Status\n\n- [ ] Proposed\n- [x] Accepted\n",
            "## Status\n\n~~Proposed~~ Accepted\n",
            "## Status\n\n> [!NOTE]\n> <span class=\"green\">Accepted</span>\n",
            "---\n# Queues\n\n## Status\n\nAccepted\n\n---\n",
        ],
    );
}

#[test]
fn the_cell_beside_the_name_is_the_status() {
    check(
        Some("Accepted"),
        &[
            "| Key | Value |\n|---|---|\n| Status | Accepted |\n",
            "| Status | Accepted |\n|:--|:--|\n| Owner | Payments |\n",
            "**Status:** | [Accepted](states.md)\n",
        ],
    );
}

#[test]
fn the_first_form_counts() {
    check(
        Some("a"),
        &["---\nstatus: a\n---\n## Status\nb\n", "## Status\na\n\nstatus: b\n", "|Status|a|\n\nStatus: b"],
    );
}

#[test]
fn the_words_stay_as_written() {
    for words in ["in_review", "won't fix", "Replaced by #12", "C# only", "Geprüft ✅", "<one of: a | b>"] {
        check(Some(words), &[&format!("Status: {words}"), &format!("## Status\n{words}")]);
    }
    check(Some("on hold # for now"), &["status: \"on hold # for now\" # a comment"]);
    check(Some("a b"), &["status: a\tb\u{7}"]);
}

#[test]
fn a_long_status_is_cut_between_characters() {
    check(Some(&format!("a{}", "é".repeat(31))), &[&format!("status: a{}", "é".repeat(40))]);
}

#[test]
fn other_uses_of_the_word_are_no_status() {
    check(
        None,
        &[
            "",
            "status:\ndate: 2024-05-01\n",
            "Status:\nType: Process\n",
            "**Status:**\n\n**Last changed:** today\n",
            "The answer is::\n\n    status: 200\n",
            ".. code-block:: yaml\n\n   status: draft\n",
            "status: \"\"\n",
            "status: null\n",
            "status: # to do\n",
            "status:\n  replicas: 2\n",
            "# status\nreplicas: 2\n",
            "review-status: done\nstatus_code: 404\n",
            "The status: unknown\n",
            "`status: 404` is the answer.\n",
            "We poll the\nstatus\nof each job.\n",
            "## Status quo\n\nSlow.\n",
            "<!--\nstatus: draft\n-->\n",
            "notes: |\n  status: draft\n",
            "| Status | Meaning |\n|---|---|\n| Draft | Open |\n| Final | Closed |\n",
            "| Title | Status |\n|---|---|\n| Queues | Draft |\n| Caches | Final |\n",
            &format!("{}status: far down\n", "text\n".repeat(TOP_BYTES / 5 - 2)),
        ],
    );
}

#[test]
fn another_field_takes_the_place_of_the_status() {
    assert_eq!(read(b"status: a\nState: b\n", "STATE").as_deref(), Some("b"));
    assert_eq!(read("## État du projet\n\nValidé\n".as_bytes(), "état du projet").as_deref(), Some("Validé"));
    assert!(Field::parse(" ").is_err());
}

#[test]
fn utf_16_and_latin_1_are_read() {
    let units = || "\u{feff}status: Geprüft\r\n".encode_utf16();
    let (little, big) = (units().flat_map(u16::to_le_bytes).collect(), units().flat_map(u16::to_be_bytes).collect());
    for bytes in [little, big, b"status: Gepr\xfcft".to_vec()] {
        assert_eq!(read(&bytes, "status").as_deref(), Some("Geprüft"));
    }
}

proptest! {
    #[test]
    fn any_text_gives_a_status_that_a_node_takes_or_none(
        text in r#"(status|Status|status: |## |---|```|<!--|-->|~~|\]\(|\n|\n|[ -~\té“”：]){0,40}"#,
    ) {
        if let Some(status) = read(text.as_bytes(), "status") {
            prop_assert!((1..=STATUS_BYTES_MAX).contains(&status.len()) && !status.contains(char::is_control));
        }
    }
}

// Users of other tools for ADRs and front matter have reported the faults below.

#[test]
fn a_byte_order_mark_does_not_hide_the_first_line() {
    check(Some("draft"), &["\u{feff}status: draft\n", "\u{feff}---\nstatus: draft #1\n---\n"]);
}

#[test]
fn the_kind_of_line_end_does_not_matter() {
    check(
        Some("draft"),
        &["---\r\nstatus: draft\r\n---\r\n", "Status\r\n------\r\ndraft\r\n", "# A\rStatus: draft\rB"],
    );
}

#[test]
fn blank_lines_may_precede_front_matter() {
    check(Some("draft"), &["\n\n---\nstatus: draft #1\n---\n"]);
}

#[test]
fn spaces_may_follow_the_fences_of_front_matter() {
    check(Some("draft"), &["---  \nstatus: draft #1\n--- \t\n"]);
}

#[test]
fn later_lines_of_the_section_do_not_change_the_status() {
    check(Some("Accepted"), &["## Status\n\nAccepted\n\nThe part on retries is\nsuperseded by a later record.\n"]);
}

#[test]
fn an_empty_section_does_not_take_the_next_heading() {
    check(None, &["## Status\n\n## Context\n\nSlow.\n", "Status\n------\n\nContext\n-------\n\nSlow.\n"]);
}

#[test]
fn an_example_in_a_code_fence_is_no_status() {
    let example = "# Front matter\n\nWrite this:\n\n````yaml\n```\nstatus: draft\n````\n";
    check(None, &[example]);
    check(Some("Final"), &[&format!("{example}\n## Status\nFinal\n")]);
}

#[test]
fn a_successor_keeps_its_name_and_loses_its_link() {
    check(
        Some("Superseded by 9. Use caches"),
        &[
            "## Status\n\nSuperseded by [9. Use caches](0009-use-caches_(v2).md)\n",
            "**Status**: Superseded by [9. Use caches][next]\n",
            ":Status: Superseded by `9. Use caches <0009.rst>`_\n",
        ],
    );
}

#[test]
fn the_name_of_the_next_column_is_no_status() {
    check(
        Some("Proposed"),
        &[
            "| Status | Date | Team |\n|:--|:--|:--|\n| Proposed | 2024-05-01 | Payments |\n",
            "| Status | Date |\n| --- | --- |\n| Proposed | 2024-05-01 |\n",
            "| Date | Status |\n| --- | --- |\n| 2024-05-01 | Proposed |\n",
        ],
    );
}

#[test]
fn a_status_in_a_list_below_an_unnumbered_title_is_found() {
    check(Some("accepted"), &["# Use queues\n\n- Status: accepted <!-- optional -->\n- Tags: jobs\n"]);
}
