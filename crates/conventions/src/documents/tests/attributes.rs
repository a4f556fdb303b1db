use serde_json::{Value, json};

use super::*;

fn readings(path: &str, text: &str, names: &str) -> Vec<Result<Value, Unusable>> {
    let names = names.split(',').map(|name| (AttributeName::parse(name).unwrap(), Shape::AsWritten)).collect();
    let document =
        Document::read_with_attributes(text.as_bytes(), Format::of(path.as_bytes()), &Field::status(), &names);
    document.attributes.into_values().map(|reading| Ok(reading?.map_or(Value::Null, |value| value.to_json()))).collect()
}

#[track_caller]
fn check_owner(path: &str, expected: &Result<Value, Unusable>, texts: &[&str]) {
    let found = texts.iter().map(|text| (text, readings(path, text, "owner").remove(0)));
    let wrong: Vec<_> = found.filter(|(_, reading)| reading != expected).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn each_kind_of_header_gives_the_text_as_it_is_written() {
    let expected = &Ok(json!("3.10"));
    check_owner(
        "a.md",
        expected,
        &[
            "---\nOWNER: 3.10 # for now\n---\nOwner: Bob\n",
            "---\nmetadata:\n  status: draft\n  owner: 3.10\n---\n",
            "+++\nowner = 3.10\n+++\n",
            "PEP: 1\nOwner:   3.10\nStatus: Draft\n",
            "Queues\n======\n\n:Owner: 3.10\n:Status: Draft\n",
            "# Queues\n\n- **Owner:** `3.10` <!-- optional -->\n- **Status:** Draft\n",
            "# Queues\n\n> **Owner: 3.10**\\\n> **Status: Draft**\n",
            "**Status**: Draft | **Owner**: 3.10 | **Date**: today\n",
            "<pre>\n  Owner: 3.10\n</pre>\n",
            "| Status | Draft |\n:--- |:--- |\n| **Owner** | 3.10 |\n",
            "Owner | 3.10\n---|---\nStatus | Draft\n",
            "| Status | Owner |\n|---|---|\n| Draft | 3.10 |\n",
            "| Owner | Type | Status |\n|---|---|---|\n| 3.10 | Process | Draft |\n",
            "<table>\n<tr><th>Status</th><td>Draft</td></tr>\n<tr>\n<th>Owner</th>\n<td>3.10</td></tr>\n</table>\n",
            ".. list-table::\n\n   * - Status\n     - Draft\n   * - Owner\n     - 3.10\n",
            "# Queues\n\nThis is about queues.\n\n- Status: Draft\n- Owner: 3.10\n",
        ],
    );
    check_owner("a.adoc", expected, &["= Queues\n:owner: 3.10\n", "|===\n|Status\n|Draft\n\n|Owner\n|3.10\n|===\n"]);
    check_owner("a.json", expected, &[r#"{"Owner": 3.10 }"#, "{\n  \"owner\": 3.10,\n}"]);
    check_owner("a.xml", expected, &["<a owner='3.10'></a>", "<a><header><owner> 3.10 </owner></header></a>"]);
    check_owner("tasks.md", expected, &["# Tasks\n\nOwner: 3.10\n\n- [ ] Add the table\n"]);
    check_owner(
        "a.md",
        &Ok(json!("[_a_](b) #c | d")),
        &["Owner: [_a_](b) #c | d\n", "| Owner | [_a_](b) #c \\| d |\n"],
    );
}

#[test]
fn a_value_that_continues_is_joined() {
    check_owner(
        "a.md",
        &Ok(json!("Ann, <bob@example.com>")),
        &[
            "Owner: Ann,\n       <bob@example.com>\nStatus: Draft\n",
            "Owner:\n  Ann,\n  <bob@example.com>\n",
            ":owner: Ann, \\\n  <bob@example.com>\n",
            "---\nowner: |\n  Ann,\n  <bob@example.com>\n---\n",
            "| Status | Draft |\n|---|---|\n| Owner | Ann, |\n| | <bob@example.com> |\n",
            "| Status | Draft |\n|---|---|\n| Owner | Ann, |\n:   : <bob@example.com> :\n",
        ],
    );
    check_owner(
        "a.md",
        &Ok(json!("Ann Lee")),
        &["- Owner: Ann\nLee\n- Status: Draft\n", "Owner: Ann Lee\nWe need queues.\n"],
    );
}

#[test]
fn a_list_is_a_list_in_each_syntax_and_commas_alone_make_none() {
    let expected = &Ok(json!(["a, b", "1.10"]));
    check_owner(
        "a.md",
        expected,
        &[
            "---\nowner: ['a, b', 1.10]\n---\n",
            "---\r\nowner:\r\n- a, b\r\n- 1.10 # new\r\n-\r\n---\r\n",
            "+++\nowner = ['a, b', 1.10]\n+++\n",
            "```yaml\nowner: ['a, b', 1.10]\n```\n",
            "- Owner:\n  - a,\n    b\n  - 1.10\n- Status: Draft\n",
        ],
    );
    check_owner("a.json", expected, &[r#"{"owner": ["a, b", 1.10]}"#]);
    check_owner("a.xml", expected, &["<a><owner>a, b</owner><owner>1.10</owner></a>"]);
    check_owner("a.yaml", &Ok(json!([])), &["owner: []"]);
    check_owner("a.yaml", &Ok(json!("a, b")), &["owner: a, b"]);
}

#[test]
fn front_matter_that_does_not_parse_keeps_its_lists() {
    check_owner(
        "a.md",
        &Ok(json!(["@ann", "@bob"])),
        &[
            "---\ntitle: Re: queues\nowner:\n  - '@ann'\n  # new\n  - '@bob'\n---\n",
            "---\nowner: [@ann, @bob] # both\nstatus: draft\n---\n",
            "---\nowner:\n- @ann\n- \"@bob\" # new\nstatus: draft\n---\n",
        ],
    );
    check_owner("a.md", &Ok(json!("@ann")), &["---\nowner: @ann\nstatus: draft\n---\n"]);
}

#[test]
fn empty_fields_and_fields_of_other_things_give_no_value() {
    check_owner(
        "a.md",
        &Ok(Value::Null),
        &[
            "---\nowner: ~\nreview:\n  owner: Ann\n---\n",
            "---\nreviews:\n  - owner: Ann\n---\n",
            "Owner:\nStatus: Draft\n",
            "- Owner:\n- Status: Draft\n",
            "Status: Draft\n<!-- Owner: Ann -->\n\n## Phase 1\n\nOwner: Ann\n",
            "| Owner | Date |\n|---|---|\n| Ann | May |\n| Bob | June |\n",
            "| Field | Type |\n|---|---|\n| id | uuid |\n| owner | string |\n",
        ],
    );
}

#[test]
fn values_that_are_nested_or_too_long_are_never_cut() {
    let nested = &Err(Unusable::Nested);
    check_owner("a.yaml", nested, &["owner: {a: b}", "owner: [a, [b]]", "owner:\n- name: a", "owner:\n  name: @a"]);
    check_owner("a.xml", nested, &["<a><owner><name>Ann</name></owner></a>"]);
    check_owner("a.yaml", &Err(Unusable::Alias), &["lead: &a Ann\nowner: *a"]);
    let longest = "x".repeat(4_094);
    check_owner("a.md", &Err(Unusable::TooLong { bytes: 4_098 }), &[&format!("Owner: {longest}\n  y\n")]);
    let text = format!("a: {longest}\nb: {longest}\nc: {longest}\nd: {longest}\ne: short\n");
    assert_eq!(
        readings("a.md", &text, "a,b,c,d,e")[2..],
        [Ok(json!(longest)), Err(Unusable::NoRoom), Ok(json!("short"))]
    );
}
