mod attributes;
mod false_statuses;
mod headers;
mod successors;
mod task_lists;

use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::*;

fn document(path: &str, text: &str) -> Document {
    Document::read(text.as_bytes(), Format::of(path.as_bytes()), &Field::status())
}

fn read(bytes: &[u8], name: &str) -> Option<String> {
    Document::read(bytes, Format::Text, &Field::parse(name).unwrap()).status.map(String::from)
}

#[track_caller]
fn check(expected: Option<&str>, texts: &[&str]) {
    check_in("a.md", expected, texts);
}

#[track_caller]
fn check_in(path: &str, expected: Option<&str>, texts: &[&str]) {
    for text in texts {
        assert_eq!(document(path, text).status.as_ref().map(Status::as_str), expected, "{text:?}");
    }
}

#[track_caller]
fn check_title(path: &str, expected: Option<&str>, texts: &[&str]) {
    for text in texts {
        assert_eq!(document(path, text).title.as_ref().map(Title::as_str), expected, "{text:?}");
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
            "---\nstatus: [\"Last Call\"]\n---\n",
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
            "Queues\n======\n\n.. list-table::\n   :widths: 1 3\n\n   * - Type\n     - Process\n   * - Status\n     - Accepted\n",
            "<table>\n<tr>\n<th>Status</th>\n<td><b>Accepted</b></td>\n</tr>\n",
            "<table>\n<tr><td>Status</td><td>Accepted</td></tr>\n",
        ],
    );
}

#[test]
fn a_table_of_asciidoc_can_have_a_line_for_each_cell() {
    check_in("a.adoc", Some("Draft"), &["= Queues\n\n|===\n| Type\n| Process\n\n| Status\n//| Final\n| Draft\n|===\n"]);
}

#[test]
fn the_header_beats_a_section_which_beats_a_table_which_beats_any_other_field() {
    check(
        Some("a"),
        &[
            "---\nstatus: a\n---\n## Status\nb\n",
            "# Queues\n\n- Status: a\n\n## Status\nb\n",
            "# Queues\n\n|Status|a|\n\n## Status\nb\n",
            "# Queues\n\nThe node answers with\n\nstatus: b\n\n## Status\na\n",
            "## Summary\n\n|Status|Draft|\n\n## Status\na\n",
            "---\nreview:\n  status: b\n---\n## Status\na\n",
            "## Design\n\n### Status\n\nb\n\n## Status\na\n",
        ],
    );
    check(Some("Final"), &["## Summary\n\nStatus: Draft\n\n|Status|Final|\n"]);
}

#[test]
fn the_least_nested_key_wins_and_keys_in_lists_do_not_count() {
    let yaml = "review:\n  status: pending\nauthors:\n  - name: x\n    status: emeritus\nstatus: accepted\n";
    check(Some("accepted"), &[&format!("---\n{yaml}---\n"), &format!("---\ntitle: Queues: a start\n{yaml}---\n")]);
    check_in("a.yaml", Some("accepted"), &[yaml, "{{a}}: b\nspec: {status: accepted}\n---\nstatus: other\n"]);
    check_in("a.json", Some("accepted"), &[r#"{"review": {"status": "pending"}, "status": "accepted"}"#]);
    check_in("a.toml", Some("accepted"), &["[a.b]\nstatus = 'pending'\n[spec]\nstatus = 'accepted'\n"]);
    let xml =
        "<!DOCTYPE a [<!ENTITY b 'c'>]><a><b><c><status>x</status></c></b><head><status>accepted</status></head><cut";
    check_in("a.xml", Some("accepted"), &[xml, "<spec status='accepted'><job status='running'></job></spec>"]);
    check(None, &["---\nauthors:\n  - status: emeritus\n---\n", "---\nstatus:\nreview:\n  status: pending\n---\n"]);
    check_in("a.xml", None, &["<a><!-- <status>x</status> --><![CDATA[<status>x</status>]]></a>"]);
}

#[test]
fn comments_examples_badges_and_struck_out_text_do_not_count() {
    let in_section = [
        "{/* Proposed */}\n\nAccepted",
        "[//]: # (Proposed)\n\nAccepted",
        ".. Proposed, or\n   else\n\nAccepted",
        "<del>Proposed</del> Accepted",
        "<s>Proposed</s> ~Draft~ Accepted",
        "[![Proposed](badge.svg)](a.md)\n\nAccepted",
        "Accepted <!-- or\nSuperseded by ADR 9 -->",
    ];
    for text in in_section {
        check(Some("Accepted"), &[&format!("# Queues\n\n## Status\n\n{text}\n")]);
    }
    check(
        None,
        &[
            "# Queues\n\nIt answers:\n\n<pre>\nStatus: ok\n</pre>\n",
            "# Queues\n\n> Like this:\n> ```\n> status: ok\n> ```\n",
        ],
    );
    check_in(
        "a.adoc",
        Some("Accepted"),
        &[
            "== Status\n\n// Proposed\n[.line-through]#Draft# Accepted\n",
            "= Queues\n\n////\nStatus: Draft\n////\n\n== Status\n\nAccepted\n",
            "= Health\n\nIt answers\n\n[source,yaml]\n----\nstatus: DOWN\n----\n\nStatus: Accepted\n",
            "Status\n------\nAccepted\n",
        ],
    );
}

#[test]
fn a_header_in_pre_or_with_an_indent_is_no_example() {
    check(
        Some("Draft"),
        &[
            "<pre>\n  Number: 7\n  Status: Draft\n</pre>\n",
            "This text has changed lately.\n\n<pre>\n  Number: 7\n  Status: Draft\n</pre>\n",
            "# Use a queue\n\n    Number: 7\n    Status: Draft\n",
            "Use a queue\n===========\n\n::\n\n  Status: Draft\n",
        ],
    );
}

#[test]
fn a_list_of_choices_or_a_sentence_of_help_is_no_status() {
    let help =
        "A decision may be \"proposed\" at first, and \"accepted\" later. It may then be\nsuperseded by another.";
    for text in [
        "provisional|implementable",
        "Proposed / Accepted",
        "Proposed, Accepted or Rejected",
        "{proposed | rejected | superseded by ADR 5}",
        "<one of: a | b>",
        "What is the status, such as proposed or accepted?",
        &help.replace('\n', " "),
    ] {
        check(None, &[&format!("Status: {text}"), &format!("## Status\n{text}")]);
    }
    check(None, &["## Status\n\n- Proposed\n- Accepted\n- Superseded\n"]);
    check(Some("Accepted"), &[&format!("## Status\n\n{help}\n\nAccepted\n")]);
    check(Some("Accepted, implemented"), &["Status: Accepted, implemented"]);
}

#[test]
fn the_last_line_that_names_a_successor_wins() {
    check(
        Some("Superceded by 3. Use Postgres"),
        &[
            "## Status\n\nSupercedes [1. Use files](1.md)\n\nSuperceded by [3. Use Postgres](3.md)\n",
            "## Status\n\nAccepted\nSuperseded by 2\nSuperceded by 3. Use Postgres\n\n## Context\n\nSuperseded by 4\n",
        ],
    );
    for other in ["Supersedes ADR 1", "Superseded by: none", "Partly superseded by ADR 9", "Amended by ADR 5"] {
        check(Some("Accepted"), &[&format!("## Status\n\nAccepted\n{other}\n")]);
    }
    check(Some("Accepted"), &["## Status\n\nAmends ADR 1\n\nAccepted\n"]);
}

#[test]
fn the_latest_entry_of_a_log_is_the_status() {
    check(Some("2024-02-01 Accepted"), &["## Status\n\n- 2024-01-05 Proposed\n- 2024-02-01 Accepted\n"]);
    check(Some("Accepted (2024-02-01)"), &["## Status\n\nAccepted (2024-02-01)\nProposed (2024-01-05)\n"]);
}

#[test]
fn a_status_that_wraps_goes_on_in_the_next_line() {
    check(
        Some("Superseded by ADR 9"),
        &["## Status\n\nSuperseded by\n[ADR 9](9.md)\n", "- Status: Superseded by\n  ADR 9\n- Date: today\n"],
    );
}

#[test]
fn a_section_may_be_far_down_but_a_sentence_in_a_subsection_is_no_status() {
    let prose = "Jobs pile up at night.\n".repeat(5_000);
    check(Some("Accepted"), &[&format!("# Queues\n\n{prose}\n## Status\n\nAccepted\n")]);
    check(None, &["# Pods\n\n## API\n\n### Status\n\nThe controller sets this field when a pod starts.\n"]);
}

#[test]
fn the_title_is_a_field_or_else_the_opening_heading() {
    check_title(
        "a.md",
        Some("Use a queue"),
        &[
            "---\ntitle: 'Use a queue'\n---\n# Other\n",
            "---\ntitle: use-a-queue\n---\n# Use a *queue* {#top}\n",
            "Number: 7\nTitle: Use a\n  ``queue``\nStatus: Draft\n\nAbstract\n========\n",
            "<!-- # Old -->\n\n> Moved here in May.\n\n# Use a [queue](q.md) #\n",
            "===========\nUse a queue\n===========\n",
            "<h1 align=\"center\">Use a queue</h1>\n",
            "## Use a queue\n\n### Context\n",
        ],
    );
    check_title("a.xml", Some("Q & A"), &["<a><head><title>Q &amp; A</title></head></a>"]);
    check_title("a.adoc", Some("ADR 7: C#"), &[":toc:\n= ADR 7: C#\n"]);
    check_title(
        "a.md",
        Some("Add __dir__ to Array<U>"),
        &["# Add `__dir__` to Array<U>", "Title: Add __dir__ to Array<U>"],
    );
    check_title("a.md", None, &["# Summary\n", "- Start: today\n\n## Why\n\n## How\n", "Text.\n\n```\n# code\n```\n"]);
    check_title("a.md", Some("[2J <script>"), &["Title: \u{1b}[2J\t<script>"]);
}

#[test]
fn state_or_stage_is_used_if_more_documents_have_it_than_have_a_status() {
    let survey = |texts: &[&str]| {
        let mut survey = FieldSurvey::default();
        texts.iter().for_each(|text| survey.add(text.as_bytes(), Format::Text));
        [survey.alternative(), survey.likeliest()].map(|field| field.map(|field| field.to_string()).unwrap_or_default())
    };
    let (stage, both) = ("---\nStage: Accepted\n---\n", "---\nstage: 1\nstate: open\n---\n");
    assert_eq!(survey(&[stage, stage, "Status: a"])[0], "stage");
    assert_eq!(survey(&[stage, "Status: a"])[0], "");
    assert_eq!(survey(&[stage, both])[0], "state");
    assert_eq!(survey(&["Author: x\nPhase: Draft\n", "Phase: In review\n", "## Verdict\nAccepted"]), ["", "phase"]);
}

#[test]
fn the_words_stay_as_written() {
    for words in ["in_review", "won't fix", "Replaced by #12", "C# only", "Geprüft ✅"] {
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
            "It answers with\n{\n  \"status\": \"ok\"\n}\n",
            &format!("{}status: far down\n", "text ".repeat(2_000) + "\n"),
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
fn utf_16_is_read() {
    let units = || "\u{feff}status: Geprüft\r\n".encode_utf16();
    let (little, big): (Vec<u8>, Vec<u8>) =
        (units().flat_map(u16::to_le_bytes).collect(), units().flat_map(u16::to_be_bytes).collect());
    for bytes in [little, big] {
        assert_eq!(read(&bytes, "status").as_deref(), Some("Geprüft"));
    }
}

#[test]
fn bytes_that_cannot_be_decoded_are_replaced_and_noted() {
    let is_noted = |bytes: &[u8]| Document::read(bytes, Format::Text, &Field::status()).has_replaced_bytes;
    let latin_1 = b"status: Gepr\xfcft";
    assert_eq!((read(latin_1, "status").as_deref(), is_noted(latin_1)), (Some("Gepr\u{fffd}ft"), true));
    let cut_within_a_character = format!("status: ab\n{}", "ü".repeat(READ_BYTES_MAX / 2));
    assert!(!is_noted(cut_within_a_character.as_bytes()) && !is_noted(b"\x89PNG\r\n\x1a\n\0"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(64, 256)))]

    #[test]
    fn any_text_can_be_read_in_any_format(
        text in r#"(status|Status|状態|- \[x\] |\|---\||ADR 3|status: |title: |## |---|----|```|<!--|-->|<pre>|<tr><td>|<table>|</table>|<dl><dt>|\.\. |::|~~|\]\(|    |\n|\n|[ -~\té“”：]){0,40}"#,
    ) {
        for path in ["a.md", "tasks.md", "a.rst", "a.adoc", "a.yaml", "a.toml", "a.json", "a.xml"] {
            let status = document(path, &text).status;
            prop_assert!(status.is_none_or(|status| !status.as_str().contains(char::is_control)));
            Document::field_names(text.as_bytes(), Format::of(path.as_bytes()), &Field::status());
            FieldSurvey::default().add(text.as_bytes(), Format::of(path.as_bytes()));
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

#[test]
fn a_later_note_that_names_a_successor_wins_in_any_wording() {
    let notes = [
        "Update: superseded by ADR 9",
        "**Note:** superseded by ADR 9",
        "This decision record was superseded by ADR 9",
    ];
    for note in notes {
        check(Some("superseded by ADR 9"), &[&format!("## Status\n\nAccepted\n\n{note}\n")]);
    }
    check(Some("superseded by ADR 9"), &["## Status\n\nAccepted, later superseded by ADR 9\n"]);
    check(Some("Accepted"), &["## Status\n\nAccepted\n\nIt may be superseded by ADR 9.\n"]);
}

#[test]
fn a_fence_below_the_title_does_not_beat_a_section_and_a_short_underline_is_no_fence() {
    check(
        Some("Rejected"),
        &[
            "# Pods\n\n```yaml\nstatus: active\n```\n\n## Status\n\nRejected\n",
            "Pods\n====\n\nSome text.\n\nAPI\n~~~\n\nMore text.\n\nStatus\n======\n\nRejected\n",
        ],
    );
    check(None, &["# Pods\n\nLike this:\n\n`````\nstatus: active\n`````\n"]);
}

#[test]
fn a_status_below_the_word_title_is_no_title() {
    check_title("a.md", Some("Title 7"), &["# Title 7\n\nStatus: Draft\n"]);
    check_title("a.md", None, &["# Title\n\nStatus: Draft\n"]);
}

#[test]
fn a_title_may_have_any_underline_that_no_section_has() {
    check_title(
        "a.md",
        Some("4. Carts"),
        &["4. Carts\n********\n\n## Status\n", "4. Carts\n~~~~~~~~\n\nStatus\n======\n"],
    );
    check_title("a.md", None, &["Carts\n*****\n\nMail\n****\n"]);
}
