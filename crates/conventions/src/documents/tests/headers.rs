//! Headers in HTML, titles in reStructuredText, and statuses that are sentences.

use super::{check, check_in, check_title};
use crate::documents::{Document, Field, Format};

#[test]
fn a_header_table_in_html_is_read_however_its_tags_are_written() {
    for table in [
        "<table>\n<tr><td> Title </td><td> Add a type </td></tr>\n<tr><td> Status </td><td> Accepted </td></tr>\n<tr><td>Owner</td><td>Web</td></tr>\n</table>",
        "<table>\n<tr><td>Owner</td><td>Web</td>\n<tr><td>Status<td>Accepted\n</table>",
        "<table><tr><td>Owner</td><td>Web</td></tr><tr><td>Status:</td><td>Accepted</td></tr></table>",
        "<TABLE>\n<TR><TH>Owner</TH><TD>Web</TD></TR>\n<TR><TH>Status</TH><TD>Accepted</TD></TR>\n</TABLE>",
        "<div align=\"center\"><table>\n  <tbody>\n    <tr class=\"a\">\n      <td style=\"width: 9em\">\n        <b>Status</b>\n      </td>\n\n      <td>\n\n**Accepted**\n\n</td></tr>\n<tr><td>Owner</td><td><ul><li>Web</li></ul></td></tr></tbody></table></div>",
        "<table>\n<thead><tr><th>Owner</th><th>Status</th></tr></thead>\n<tr><td>Web</td><td>Accepted</td></tr>\n</table>",
        "<table>\n<tr><td>Status</td><td>Owner</td></tr>\n<tr><td>Accepted</td><td>Web</td></tr>\n</table>",
        "<table>\n<tr><th colspan=\"2\">Facts</th></tr>\n<!-- <tr><td>Status</td><td>Draft</td></tr> -->\n<tr><td>Status</td><td>Accepted</td></tr>\n<tr><td>Owner</td><td>Web</td></tr>",
        "<dl>\n<dt>Owner</dt><dd>Web</dd>\n<dt>Status</dt>\n<dd>Accepted</dd>\n</dl>",
    ] {
        let text = format!("# Queues\n\n{table}\n\n## Summary\n\nJobs pile up.\n");
        check(Some("Accepted"), &[&text]);
        let names = Document::field_names(text.as_bytes(), Format::Text, &Field::status());
        assert!(names.iter().any(|name| name.as_str() == "owner"), "{table}");
    }
    check_title("a.md", Some("Q & A"), &["<table>\n<tr><td>Title</td><td>Q &amp; A</td></tr>\n</table>\n"]);
}

#[test]
fn choices_data_models_indexes_and_examples_in_html_are_no_status() {
    for table in [
        "<table><tr><td>Status</td><td>Draft | Accepted | Rejected</td></tr></table>",
        "| Status | Draft \\| Accepted \\| Rejected |",
        "<table><tr><th>Field</th><th>Default</th></tr><tr><td>Status</td><td>pending</td></tr></table>",
        "<table><tr><th>Name</th><th>Status</th></tr><tr><td>A</td><td>Draft</td></tr><tr><td>B</td><td>Final</td></tr></table>",
        "<!-- <table>\n<tr><td>Status</td><td>Draft</td></tr>\n</table> -->",
        "Write this:\n\n```html\n<table>\n<tr><td>Status</td><td>Draft</td></tr>\n</table>\n```",
    ] {
        check(None, &[&format!("# Queues\n\n{table}\n")]);
        check(Some("Final"), &[&format!("# Queues\n\n{table}\n\n## Status\n\nFinal\n")]);
    }
}

#[test]
fn the_first_heading_of_restructured_text_is_its_title_with_any_underline() {
    for mark in ["-", "=", "~", "^", "*", "#", "+", "\"", "'", "`", ":", ".", "_"] {
        let line = mark.repeat(11);
        for top in ["", ".. _queues:\n\n", ":orphan:\n\n", &format!("{line}\n")] {
            let text = format!("{top}Use a queue\n{line}\n\nstatus: Accepted\n\nAbstract\n{line}\n\nJobs pile up.\n");
            check_title("a.rst", Some("Use a queue"), &[&text]);
            check_in("a.rst", Some("Accepted"), &[&text]);
        }
    }
    check_title("a.rst", Some("Use a queue"), &["This has moved.\n\nUse a queue\n-----------\n\nWhy\n===\n"]);
    check_title("a.rst", None, &["Summary\n-------\n", ":Status: Draft\n\nWhy\n---\n\nHow\n---\n"]);
    check_title("a.md", None, &["Why\n---\n\nHow\n---\n"]);
}

#[test]
fn a_status_in_the_header_may_be_a_sentence() {
    for status in ["Being built behind a flag, it is not released yet", "We are waiting for a review by the board."] {
        for field in [format!("* **Status**: {status}"), format!(":Status: {status}"), format!("| Status | {status} |")]
        {
            check(Some(status), &[&format!("# Queues\n\n{field}\n")]);
            check(None, &[&format!("# Queues\n\n## Summary\n\nJobs pile up.\n\n{field}\n")]);
        }
    }
    // This could also explain a field of the software, so it takes a header that is clearly the document's.
    let status = "The first half is behind a flag";
    check(Some(status), &[&format!("# Queues\n\nAuthor(s): Web\n\nStatus: {status}\n")]);
    check(None, &[&format!("# Job\n\n- Status: {status}\n")]);
}
