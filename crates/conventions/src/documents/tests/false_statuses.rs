//! Ordinary documents that use the word *status* for something else, or another word for their status.

use super::{check, check_in};
use crate::documents::{FieldSurvey, Format};

#[test]
fn a_field_of_a_data_model_is_no_status() {
    for model in [
        "| Field | Type | Notes |\n|---|---|---|\n| status | string | waiting at first |",
        "| Field | Default |\n|---|---|\n| Status | pending |",
        "| Field | Description |\n|---|---|\n| Status | Current phase |",
        "| Status | When |\n|---|---|\n| 401 | no token |",
        "| Status | Body |\n|---|---|\n| 200 | the job |\n| 404 | nothing |",
        "| Status | Colour |\n|---|---|\n| Open | green |\n| Closed | red |",
        "- **Id**: UUID\n- **Status**: Pending",
        "- `status`: current phase",
        "- Status: JobStatus",
        "- Status: VARCHAR(20) NOT NULL",
        "- Status: the phase that the job is in",
        "- **Status**: pending, paid, shipped",
        "**Status**: 200 OK",
        "### Status\n\n- queued\n- running\n- failed",
        "### Status\n\n- `pending`: no worker has it\n- `done`: it has ended",
        "### Status\n\nA job is in one of these:\n\n- pending\n- running",
    ] {
        check(
            None,
            &[&format!("# Job\n\n{model}\n"), &format!("# Storage\n\n## Job\n\nOne for each run.\n\n{model}\n")],
        );
    }
    check(None, &["# Storage\n\n## Job\n\n- status: pending\n", "# Jobs\n\n## Key entities\n\n- **Status**: Active\n"]);
    check_in(
        "a.yaml",
        None,
        &["openapi: 3.1.0\npaths:\n  example:\n    status: pending\n", "job:\n  status: string\n"],
    );
}

#[test]
fn the_status_of_a_part_is_not_that_of_the_document() {
    check(
        None,
        &[
            "# Plan\n\n## Phase 1\n\n**Status**: Complete\n",
            "# Plan\n\n## Phase 1\n\n### Status\n\nComplete\n",
            "# Plan\n\n## Queue\n\nStatus: Done\n\n## Cache\n\nStatus: Open\n",
            "# Plan\n\n## Work\n\n| Job | Status |\n|---|---|\n| Queue | Done |\n",
        ],
    );
}

#[test]
fn a_field_below_the_header_counts_if_it_reads_as_a_status() {
    check(
        Some("In progress"),
        &[
            "# Plan\n\n## Summary\n\nStatus: In progress\n",
            "# Plan\n\n## Facts\n\n| Key | Value |\n|---|---|\n| Status | In progress |\n",
            "# Plan\n\nJobs pile up.\n\nStatus: In progress\n\n## Queue\n\n| Status | Done |\n",
        ],
    );
    check(Some("Parked"), &["# Plan\n\nJobs pile up.\n\n- Owner: Payments\n- Status: Parked\n"]);
    check(None, &["# Health\n\nIt answers at once.\n\nStatus: OK\n"]);
}

#[test]
fn prose_under_the_heading_is_no_status() {
    for prose in [
        "We expect to tune the number of workers once we have seen a month of traffic.",
        "Open questions remain about the number of workers.",
        "Draft and published posts are stored in one table.",
        "Open to suggestions on how many workers we need.",
        "Schema frozen (after two rounds of review with both teams, and one load test)",
        "It depends.",
        "Nous attendons encore la réponse de l'équipe.",
        "ワーカーの数は一か月後に調整する予定です。",
    ] {
        check(None, &[&format!("# Queues\n\n## Status\n\n{prose}\n")]);
        check(Some("Draft"), &[&format!("# Queues\n\n## Status\n\n{prose}\n\nDraft\n")]);
        check(
            Some("Draft"),
            &[&format!("# Queues\n\n|Key|Value|\n|---|---|\n|Status|Draft|\n\n## Status\n\n{prose}\n")],
        );
    }
    for status in [
        "Accepted by the board after a long debate",
        "Accepted and is being built",
        "Work in progress.",
        "Parked (until we have the budget)",
    ] {
        check(Some(status), &[&format!("## Status\n\n{status}\n")]);
    }
    check(Some("accepted in May."), &["## Status\n\nThis proposal was accepted in May.\n"]);
}

#[test]
fn neighbouring_fields_are_no_part_of_the_status() {
    for fields in [
        "**Status**: Draft | **Created**: 2024-05-01",
        "**Branch**: `queue` | **Status**: Draft | **Spec**: [spec](spec.md)",
        "**Status:** Draft **Team:** Payments",
        "Status: Draft · Team: Payments",
        "Status: Draft<br>Team: Payments",
        "Status: Draft, Date: 2024-05-01",
        "Status: Draft    Team: Payments",
        "## Status\n\nDraft\ndecided by: Payments",
        "## Status\n\nDraft\n\nDeciders:\n- Payments\n- Platform",
        "## Status\n\nDeciders:\n- Payments\n- Platform\n\nDraft",
        "## Status\n\nDate:\n2024-05-01\n\nDraft",
        "## Status\n\nDraft | Date: 2024-05-01",
        "| Status | Team |\n|---|---|\n| Draft | Payments |",
    ] {
        check(Some("Draft"), &[&format!("# Queues\n\n{fields}\n")]);
    }
    check(None, &["**Status:** **Owner:** Payments", "Status: | Date: 2024-05-01"]);
    for status in ["Accepted (date: 2024-05-01)", "Superseded by: ADR 9", "Implemented in version: 2"] {
        check(Some(status), &[&format!("Status: {status}")]);
    }
}

#[test]
fn a_remark_about_another_document_is_no_status() {
    for remark in [
        "Supersedes ADR 3",
        "See [ADR 3](3.md)",
        "ADR 3 is superseded by this record.",
        "[ADR-0003](3.md) was superseded by ADR 4.",
        "The decision is superseded by this one.",
        "ADR 3 status: Rejected",
        "- [ADR 3](3.md)\n  - Status: Rejected",
        "## Related decisions\n\nStatus: Rejected",
        "## Context\n\nThe header of ADR 3 says:\n\n> Status: Rejected",
    ] {
        check(None, &[&format!("# 7. Queues\n\n## Status\n\n{remark}\n")]);
        check(Some("Accepted"), &[&format!("# 7. Queues\n\n## Status\n\nAccepted\n\n{remark}\n")]);
    }
    check(None, &["# Plan\n\n| Needs | Status |\n|---|---|\n| [Queues](7.md) | Accepted |\n", "Status: see ADR 3"]);
    check(Some("superseded by ADR 9"), &["# 7. Queues\n\n## Status\n\nAccepted\n\nADR 7 is superseded by ADR 9\n"]);
}

#[test]
fn the_status_of_the_document_beats_others_above_it() {
    for above in [
        "**Parent**: [ADR 3](3.md) | **Status**: Rejected",
        "| Dependency | Status |\n|---|---|\n| Login | Done |",
        "Estado: Bahia",
    ] {
        check(Some("Draft"), &[&format!("# Queues\n\n{above}\n\n## Status\n\nDraft\n")]);
    }
    check(Some("Draft"), &["# Queues\n\n**Epic**: Jobs | **Status**: Done\n**Status**: Draft\n"]);
}

#[test]
fn the_label_is_read_in_the_common_languages() {
    for (label, status) in [
        ("Statut", "Accepté"),
        ("État", "En cours"),
        ("Estado", "Aceptado"),
        ("Stato", "Accettato"),
        ("Статус", "Принято"),
        ("ステータス", "承認済み"),
        ("状态", "已接受"),
        ("상태", "승인됨"),
        ("狀態 (Status)", "草稿"),
    ] {
        check(
            Some(status),
            &[
                &format!("---\n{label}: {status}\n---\n"),
                &format!("# A\n\n* {label}\u{a0}: {status}\n"),
                &format!("# A\n\n**{label}：** {status}\n"),
                &format!("# A\n\n## {label}\n\n{status}\n"),
                &format!("# A\n\n| {label} | {status} |\n"),
            ],
        );
    }
    check(None, &["# Interfaz\n\n## Estado\n\nUsamos Redux.\n"]);
    check(Some("Aceito"), &["Estado: Bahia\nStatus: Aceito\n"]);
}

#[test]
fn a_field_is_suggested_only_if_it_has_statuses_and_no_sentences() {
    let advice = |texts: &[&str]| {
        let mut survey = FieldSurvey::default();
        texts.iter().for_each(|text| survey.add(text.as_bytes(), Format::Text));
        survey.likeliest().map(|field| field.to_string())
    };
    let open = "## Changes\n\nOpen\n";
    assert_eq!(advice(&[open, open, ""]).as_deref(), Some("changes"));
    assert_eq!(advice(&[open, "", "", "", "", ""]), None);
    assert_eq!(advice(&[open, open, "## Changes\n\nKeep one connection for each worker.\n"]), None);
    assert_eq!(advice(&["## Changes\n\nOpen one connection for each worker.\n"]), None);
    assert_eq!(advice(&["## State\n\nThe queue keeps its state on the disk.\n"]), None);
}
