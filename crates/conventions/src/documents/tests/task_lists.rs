//! Users of Kiro, OpenSpec and spec-kit have reported most of these miscounts.

use super::{check_in, document};
use crate::documents::{READ_BYTES_MAX, title_at};

const PATH: &str = "specs/add-queue/tasks.md";

#[track_caller]
fn check(expected: &str, texts: &[&str]) {
    check_in(PATH, Some(expected), texts);
}

#[test]
fn only_the_boxes_of_a_task_list_give_progress() {
    check("Not started (0/2)", &["- [ ] a\n- [ ] b\n"]);
    check("In progress (1/2)", &["- [x] a\r\n- [ ] b\r\n"]);
    check("Done (2/2)", &["- [x] a\n- [X] b"]);
    check_in("specs/subtasks.md", None, &["- [x] a\n"]);
    check_in(PATH, None, &["# Tasks\n\n1. a\n- b\n"]);
}

#[test]
fn an_open_task_counts_with_any_bullet_and_any_mark() {
    for open in
        ["* [ ]", "+ [ ]", "1. [ ]", "2) [ ]", "-[ ]", "- []", "- [-]", "- [~]", "- [WIP]", "-\u{a0}[\u{a0}]", " - [ ]"]
    {
        check("In progress (1/2)", &[&format!("- [x] a\n{open} b\n")]);
    }
}

#[test]
fn a_box_with_boxes_below_it_does_not_count() {
    check(
        "In progress (1/2)",
        &[
            "- [x] a\n  - [x] b\n  - [ ] c\n",
            "- [ ] a\n\n\t- [ ] b\n\t\t- [x] c\n- [ ] d\n",
            "- [x] a\nwrapped\n  - Steps\n\n    - [x] b\n    - [ ] c\n",
            "- [x] a\n- Group\n  - [ ] b\n",
            "- [x] a\n## Group\n  - [ ] b\n",
        ],
    );
}

#[test]
fn an_optional_task_counts_only_once_it_is_ticked() {
    check("Done (2/2)", &["- [x] a\n- [x]* b\n- [ ]* c\n- [ ]\\* d\n"]);
    check("In progress (1/3)", &["- [x] a\n- [ ]**b**\n- [ ] Add an optional field\n"]);
    check_in(PATH, None, &["- [ ]* a\n"]);
}

#[test]
fn a_list_is_not_done_while_a_task_with_only_optional_parts_is_open() {
    check("In progress (1/2)", &["- [x] a\n- [ ] b\n  - [ ]* c\n  - [ ]* d\n"]);
    check("Done (1/1)", &["- [x] a\n- [x] b\n  - [ ]* c\n"]);
}

#[test]
fn boxes_in_examples_and_comments_do_not_count() {
    for example in [
        "```\n- [ ] a\n```",
        "  ~~~md\n- [ ] a\n  ~~~",
        "````\n```\n- [ ] a\n```\n````",
        "<!-- - [ ] a -->",
        "<!--\n- [ ] a\n-->",
        "<pre>\n- [ ] a\n</pre>",
        "Like this:\n\n    - [ ] a",
        "- `- [ ]` is a task\n- [P] can run in parallel\n- [x](x.md)",
    ] {
        check("Done (1/1)", &[&format!("# Tasks\n\n{example}\n\n- [x] b\n")]);
    }
}

#[test]
fn a_list_is_never_done_because_its_end_was_not_read() {
    check("In progress (1/2)", &["- [x] a\n  ```\n- [ ] b\n", "- [x] Strip <!--\n- [ ] b\n"]);
    check_in(PATH, None, &[&format!("- [x] a\n{}\n- [ ] b\n", "a".repeat(READ_BYTES_MAX))]);
}

#[test]
fn only_a_status_in_the_front_matter_or_the_header_beats_the_progress() {
    check("Blocked", &["---\nstatus: Blocked\n---\n- [ ] a\n", "# Tasks\n\n**Status**: Blocked\n\n- [ ] a\n"]);
    check(
        "Not started (0/1)",
        &[
            "- [ ] a\n  - Status: Blocked\n",
            "## Setup\nStatus: Done\n\n- [ ] a\n",
            "# Tasks\n\n## Status\n\nDraft\n\n- [ ] a\n",
        ],
    );
}

#[test]
fn the_folder_is_the_title_unless_the_heading_says_more() {
    let title = |path: &str, heading: &str| {
        title_at(path.as_bytes(), document(path, &format!("{heading}\n\n- [ ] a\n")).title).unwrap().to_string()
    };
    for heading in ["", "# Tasks", "# Implementation Plan", "## 1. Setup", "# 実装計画"] {
        assert_eq!(title(PATH, heading), "add-queue", "{heading}");
    }
    assert_eq!(title(PATH, "# Tasks: Queue jobs"), "Tasks: Queue jobs");
    assert_eq!(title("tasks.md", "# Tasks"), "Tasks");
}

#[test]
fn any_box_without_a_tick_is_open_wherever_it_stands() {
    for mark in [" ", "B", "DEFERRED", "needs access", "⏸️", "50%", "保留", "x?", "N/A"] {
        for form in
            ["- @ b", "> 1. @ b", "### @ b", "## 2. @ b", "| b | @ |", "- **@** b", "- T2 @ b", "@ T2 b", "- @[P] b"]
        {
            check("In progress (1/2)", &[&format!("- [x] a\n\n{}\n", form.replace('@', &format!("[{mark}]")))]);
        }
    }
    for open in
        ["- ☐ b", "## Phase 2 [BLOCKED]", "- \\[ \\] b", "- [B](no access) b", "- [P] T2 b", "## b\n\n    - [ ] c"]
    {
        check("In progress (1/2)", &[&format!("- [x] T1 a\n\n{open}\n")]);
    }
    check("In progress (1/2)", &["- [ ] a\n  - [x] b\n", "- [x] a\n## Legend\n- [ ] Draw its frame\n"]);
}

#[test]
fn links_labels_and_legends_are_no_tasks() {
    for other in [
        "- [Story] names a story\n- [US1] comes first\n- [P] T1 can run early\n- [API] marks the server",
        "- [API] means the server\n- Tasks marked [ ] are open",
        "- [Plan][p]\n- [p]\n- [[Notes]]\n- ![open](a.png)\n\n[p]: plan.md",
        "See [1].\n\n[2] A paper\n\n- [^1] A note\n- [1] A book\n- [2024-05-01] Began\n\n> [!NOTE]\n\n[TOC]",
        "## Format: `[ID] [P?] [Story] Text`\n\n- **[P]**: parallel",
        "## Legend\n\n- [ ] Not started\n- [-] In progress\n- [x] Done",
        "## Phase 1 [COMPLETE]\n\nOpen tasks begin with [ ].",
        "Legend: [ ] open, [x] done\n\n- [B] = blocked",
        "- [ ] = Not started\n- [x] = Done\n\n[ ] = to be done, [x] = done",
        "- `[ ]` Not started\n- `[x]` Done\n- `[-]` - under way\n\nLegend: ⬜ open",
        "- [2024-01-01 10:00] Shipped\n- [RFC 7231] HTTP",
        "- Returns `[ ]`, string[] or []\n\nChange [ ] to [x].",
    ] {
        check("Done (1/1)", &[&format!("# [Shop] Tasks\n\n{other}\n\n- [x] T1 [API] a\n")]);
    }
    check("Done (1/1)", &["- [x] Return [ ] when empty\n", "- [x] Render [ ] as an empty box\n"]);
}

#[test]
fn a_block_that_was_left_open_does_not_end_with_the_next_one() {
    for (open, next) in [("```sh", "```sh\nls\n```"), ("```", "```\nls\n```"), ("<!-- note", "<!-- another -->")] {
        check("In progress (1/2)", &[&format!("- [x] a\n{open}\n- [ ] b\n{next}\n")]);
    }
}

#[test]
fn a_started_task_starts_the_list() {
    check(
        "In progress (0/2)",
        &["- [-] a\n- [ ] b\n", "- [In progress] a\n- [ ] b\n", "- [-] a\n  - [ ] b\n  - [ ] c\n"],
    );
    check("Not started (0/2)", &["- [todo] a\n- [not started] b\n"]);
}

#[test]
fn a_task_that_resembles_a_legend_a_link_or_a_tag_is_open() {
    for open in [
        "## Format\n- [ ] JSON",
        "## Format\n- [ ] 添加图例颜色",
        "## Format\n| CSV | [ ] |",
        "### Phase two [ ] Deploy",
        "### Task 2.1: Add page [ ] (2h)",
        "- Backend [ ] add route",
        "- [-](deferred) b",
        "- [!blocked] b",
        "- [ ] means of payment",
        "- [ ] = operator for prices",
        "- [1] b",
        "- [0] b",
        "# [B] Deploy",
        "# [needs access] Deploy",
        "[B] Deploy",
        "- <input type=\"checkbox\" disabled> b",
        "- `[ ]` Ship it",
        "| b | `[/]` |",
        "**Task 2: Ship the cart** [ ]",
        "Phase 2 rollout status: [ ] pending",
        "### Task 2: Ship ⬜",
        "- T002 ☐ Ship",
        "- ( ) Ship",
        "### Ship the cart [BLOCKED] - needs keys",
        "Remaining:\n\n    - [ ] Ship",
        "- [MANUAL] b",
        "## [MANUAL] b",
    ] {
        check("In progress (1/2)", &[&format!("- [x] [MANUAL] a\n\n{open}\n")]);
    }
    check(
        "In progress (1/2)",
        &[
            "- [x] b [ ] c\n",
            "- [x] `b` [~] c\n",
            "| [x] b [ ] c |\n",
            "| [x] b<br>[ ] c |\n",
            "| a | [x] |\n| b | [] |\n",
        ],
    );
}

#[test]
fn a_tag_above_finished_tasks_is_no_task_unless_it_looks_open() {
    for other in [
        "## Phase 1 [MVP]",
        "## Phase 1 [3/3]",
        "## [Backend] Routes",
        "# [SHOP-12] Tasks",
        "# Tasks: [FEATURE NAME]",
        "## [1] Setup",
        "| tags | [] |",
        "- Change [ ] to [x]",
    ] {
        check("Done (1/1)", &[&format!("{other}\n\n- [x] a\n")]);
    }
    check("In progress (1/2)", &["## [DEFERRED] Phase 3\n- [x] a\n", "## Phase 1 [2/3]\n- [x] a\n"]);
}
