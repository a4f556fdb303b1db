use super::{check, document};

#[test]
fn a_successor_replaces_the_status_in_each_language_and_place() {
    for (label, accepted, successor) in [
        ("Status", "Accepted", "Replaced by ADR-9"),
        ("Statut", "Acceptée", "REMPLACÉE PAR ADR-9"),
        ("Statut", "Accepté", "Remplacé le 2024-05-01 par ADR-9"),
        ("Estado", "Aceptada", "Sustituida por ADR-9"),
        ("Situação", "Aceito", "Substituído pelo ADR-9"),
        ("Stato", "Accettata", "Sostituita dall'ADR-9"),
        ("Estat", "Acceptat", "Substituït per ADR-9"),
        ("Status", "Akzeptiert", "Ersetzt durch ADR-9"),
        ("Status", "Akzeptiert", "Durch ADR-9 abgelöst"),
        ("Status", "Przyjęty", "Zastąpiony przez ADR-9"),
        ("Stav", "Přijato", "Nahrazeno ADR-9"),
        ("Állapot", "Elfogadva", "Felváltotta: ADR-9"),
        ("Durum", "Kabul edildi", "ADR-9 ile değiştirildi"),
        ("Tila", "Hyväksytty", "Korvattu päätöksellä ADR-9"),
        ("Статус", "Принято", "Заменено на ADR-9"),
        ("Κατάσταση", "Αποδεκτή", "Αντικαταστάθηκε από ADR-9"),
        ("ステータス", "承認済み", "置換: ADR-9"),
        ("ステータス", "承認済み", "ADR-9 により置き換えられた。"),
        ("状态", "已接受", "已被 ADR-9 取代"),
        ("상태", "승인됨", "ADR-9로 대체됨"),
        ("Trạng thái", "Chấp nhận", "Được thay thế bởi ADR-9"),
        ("สถานะ", "ยอมรับ", "ถูกแทนที่โดย ADR-9"),
        ("الحالة", "مقبول", "تم استبداله بواسطة ADR-9"),
        ("وضعیت", "پذیرفته", "توسط ADR-9 جایگزین شد"),
        ("סטטוס", "התקבל", "הוחלף על ידי ADR-9"),
        ("स्थिति", "स्वीकृत", "ADR-9 द्वारा प्रतिस्थापित"),
    ] {
        let linked = successor.replace("ADR-9", "[ADR-9](9.md)");
        for text in [
            format!("## {label}\n\n{accepted}\n\n{linked}"),
            format!("## {label}\n\n{linked}"),
            format!("## {label}\n\n{accepted} ({linked})"),
            format!("- {label}: {accepted}, {linked}"),
            format!("- {label}: {accepted}\n- {linked}"),
        ] {
            check(Some(successor), &[&format!("# 3. Queues\n\n{text}\n")]);
        }
    }
}

#[test]
fn a_field_for_the_successor_replaces_only_a_status_that_looks_alive() {
    check(
        Some("superseded by: ADR-9"),
        &["---\nstatus: accepted\nsuperseded_by: [ADR-9]\n---\n", "| Status | Accepted |\n| Superseded by | ADR-9 |\n"],
    );
    for status in ["Superseded", "Withdrawn", "Final"] {
        check(Some(status), &[&format!("Status: {status}\nSuperseded-By: 9\n")]);
    }
}

#[test]
fn a_predecessor_a_replaced_part_and_an_empty_field_leave_the_status_alone() {
    for other in [
        "Remplace ADR-1",
        "A remplacé ADR-1",
        "Ersetzt ADR-1",
        "Ersetzt: ADR-1",
        "Заменяет ADR-1",
        "置換: ADR-1",
        "ADR-1 を置換",
        "ADR-1 は本 ADR により置換",
        "ADR-1 wurde durch ADR-3 ersetzt",
        "Punkt 2 ist durch ADR-9 abgelöst",
        "Partiellement remplacé par ADR-9",
        "Reemplazado parcialmente por ADR-9",
        "Erweitert durch ADR-9",
        "Remplacé par : aucun",
        "Ersetzt durch: —",
        "Superseded by: ADR-NNNN",
    ] {
        for start in ["## Status\n\nAccepted\n\n", "- Status: Accepted\n- "] {
            check(Some("Accepted"), &[&format!("# 3. Queues\n\n{start}{other}\n")]);
        }
    }
    check(Some("Akzeptiert"), &["## Status\n\nErsetzt [1. Dateien](1.md)\n\nAkzeptiert\n"]);
}

#[test]
fn a_successor_may_have_any_name_and_follow_a_colon_or_a_date() {
    for line in [
        "Superseded by \"Use Kafka\"",
        "Superseded by [Optional fields](9.md)",
        "Superseded by [Link shortener](9.md)",
        "Superseded by the Nynn design",
        "Superseded in March 2024 by ADR-9",
        "Superseded by [.NET upgrade](9.md)",
        "Superseded by ../use-kafka.md",
        "Superseded by No. 9",
        "Remplacé par n° 9",
        "Superseded: ADR-9",
        "Successor: ADR-9",
        "Ersetzt am 01.05.2024 durch ADR-9",
        "Remplacé le 01/05/2024 par ADR-9",
        "置換: [Kafka](9.md)",
        "已被 [使用Kafka](9.md) 取代",
        "Nahrazeno [Kafka](9.md)",
    ] {
        let status = line.replace('[', "").replace("](9.md)", "");
        check(Some(&status), &[&format!("# 3. Queues\n\n## Status\n\nAccepted\n\n{line}\n")]);
    }
}

#[test]
fn a_noun_without_a_colon_and_a_word_for_nothing_name_no_successor() {
    for start in ["# 3. Queues\n\n## Status\n\nAccepted\n\n", "# 3. Queues\n\nStatus: Accepted\n"] {
        for line in [
            "Nachfolger von ADR-1",
            "Sucessor da ADR-1",
            "Successor of RFC 2616",
            "Superseded: never",
            "Superseded: partially",
        ] {
            check(Some("Accepted"), &[&format!("{start}{line}\n")]);
        }
        for value in [
            "なし",
            "无",
            "없음",
            "pending",
            "unknown",
            "N/A",
            "none yet",
            "None (2024)",
            "(leave blank)",
            "[leave blank]",
            "[ADR number]",
            "none at this stage",
            "None as of 2024-05-01",
            "not yet decided",
            "no other ADR",
            "link to the ADR that replaces this one",
        ] {
            check(Some("Accepted"), &[&format!("{start}Superseded by: {value}\n")]);
        }
    }
}

#[test]
fn opening_prose_needs_a_number_or_a_link() {
    check(Some("Accepted"), &["Status: Accepted\n\nThis API is replaced by a queue in this proposal.\n"]);
    check(Some("Replaced by Queues"), &["Status: Accepted\n\n> Replaced by [Queues](queues.md)\n"]);
}

#[test]
fn a_successor_may_stand_in_a_longer_sentence_a_list_or_another_section() {
    let record =
        |text: &str| format!("# 3. Queues\n\n## Status\n\nAccepted\n\n{}\n", text.replace('@', "[ADR-9](9.md)"));
    for (status, text) in [
        ("Superseded by: ADR-9", "- Superseded by:\n  - @"),
        ("Superseded by: ADR-9", " Superseded by:\n\n - @"),
        ("Superseded by: ADR-9", "> - Superseded by:\n>   - @"),
        ("superseded by: ADR-9", "superseded by:\n\n- @"),
        ("Superseded by: ADR-9", "Supersedes:\n\n- [ADR-1](1.md)\n\nSuperseded by:\n\n- @"),
        ("Superseded by ADR-9, see why", "## Superseded by\n\n@, see [why](#why)"),
        ("Superseded by ADR-9", "## Links\n\n* Refines [ADR-1](1.md)\n* Superseded by @"),
        ("Superseded by ADR-9", "## Superseded by\n\n@"),
        ("Superseded by ADR-9", "@ supersedes this decision."),
        ("Superseded by ADR-9", ":warning: Superseded by @"),
        ("Superseded in ADR-9", "Superseded in @"),
        ("superseded by ADR-9", "**Update (May 2024):** This decision has been superseded by @"),
        ("replaced by ADR-9", "This ADR is no longer valid and has been replaced by @"),
        ("remplacé par ADR-9", "Annulé et remplacé par @"),
        ("Accepted", "## Links\n\n* [ADR-1](1.md)\n  * Superseded by @"),
        ("Accepted", "## Superseded by\n\nNone"),
        ("Accepted", "@ partly supersedes this decision."),
    ] {
        check(Some(status), &[&record(text)]);
    }
}

#[test]
fn a_successor_in_the_next_line_is_found_wherever_the_status_is() {
    for status in [
        "## Status\n\nAccepted",
        "### Status\n\nAccepted",
        "## Current status\n\nAccepted",
        "## Status: Accepted",
        "**Status**\n\nAccepted",
        "Status: Accepted",
    ] {
        for (expected, text) in [
            ("Superseded by: ADR-9", "Superseded by:\n\n- [ADR-9](9.md)"),
            ("Accepted", "Superseded by:\n\n- [ ] Security review"),
            ("Accepted", "The mail design of ADR 1 was\nsuperseded by:\n\n- [ADR-2](2.md)"),
            ("Accepted", "> The mail design of ADR 1 was\n> superseded by:\n> - [ADR-2](2.md)"),
            ("Accepted", "- The old mail design was\n  superseded by:\n  - [ADR-2](2.md)"),
            ("Accepted", "History of ADR 1:\n\nSuperseded by:\n\n- [ADR-2](2.md)"),
            ("Accepted", "Supersedes:\n\n- [ADR-1](1.md)"),
            ("Accepted", "Superseded by:\n\n- [1. Context](#1-context)"),
            ("Accepted", "- Superseded by:\n- [Ticket 9](https://example.com/9)"),
            ("Accepted", "  - Superseded by:\n  - [Ticket 9](https://example.com/9)"),
            ("Accepted", "- [ADR-1](1.md)\n  - Superseded by:\n    - [ADR-9](9.md)"),
        ] {
            check(Some(expected), &[&format!("# 3. Queues\n\n{status}\n\n{text}\n")]);
        }
    }
    check(Some("Accepted"), &["# 3. Queues\n\nStatus: Accepted\nSuperseded by:\n\n[ADR-1](1.md) chose mail.\n"]);
}

#[test]
fn a_field_in_lower_case_may_follow_a_status_a_field_or_a_full_stop() {
    for above in [
        "## Status\n\naccepted",
        "## Status\n\naccepted on 2024-05-01",
        "## Status\n\naccepted on 2024-05-01 10:00 EST",
        "## Status\n\nAccepted on May 1, 2024",
        "## Status\n\naccepted\n\nsupersedes:\n- [ADR-1](1.md)",
        "## Status\n\naccepted\n\nsupersedes:\n- [1. Send changes by mail](1.md)",
        "## Status\n\naccepted\n\namends ADR-1",
        "## Status\n\naccepted by the architecture board",
        "## Status\n\nparked until next year",
        "## Status\n\nThis proposal was accepted on 2024-05-01",
        "## Status\n\nAccepted. The team has built it.",
        "## Status\n\naccepted\n\ndeciders: platform and storage teams",
        "status: accepted on 2024-05-01",
        "status: accepted\ndate: 1 May 2024",
    ] {
        check(Some("superseded by: ADR-9"), &[&format!("# 3. Queues\n\n{above}\nsuperseded by:\n- [ADR-9](9.md)\n")]);
    }
}

#[test]
fn a_wrapped_sentence_about_something_else_names_no_successor() {
    for sentence in [
        "Accepted. The mail design of ADR 1 was\nsuperseded by:",
        "Accepted. The old design got\nsuperseded by:",
        "Accepted, but the mail design has been\nsuperseded by:",
        "Accepted\n\nNote: the mail design was later\nsuperseded by:",
        "Accepted, with the old mail design\nsuperseded by:",
        "Accepted - the old mail design got\nsuperseded by:",
        "Accepted\n\nNote: the mail design isn't\nsuperseded by:",
        "Accepted\n\nBackground: see the mail design\nsuperseded by:",
        "Accepted\n\nBackground: see the mail design of ADR 1\nsuperseded by:",
        "Accepted\n\nADR-1 was\nsuperseded by:",
        "Accepted\n\nBackground: see the mail design,\nsuperseded by:",
        "Accepted\n\nDas alte Design wurde\nersetzt durch:",
        "Accepted\n\nLe design a été\nremplacé par :",
    ] {
        let text = format!("# 3. Queues\n\n## Status\n\n{sentence}\n- [ADR-2](2.md)\n");
        let status = document("a.md", &text).status.unwrap();
        assert!(status.as_str().starts_with("Accepted"), "{sentence:?}: {status:?}");
    }
}
