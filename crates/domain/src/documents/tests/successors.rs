use super::check;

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
        "Superseded by: ADR-XXXX",
    ] {
        for start in ["## Status\n\nAccepted\n\n", "- Status: Accepted\n- "] {
            check(Some("Accepted"), &[&format!("# 3. Queues\n\n{start}{other}\n")]);
        }
    }
    check(Some("Akzeptiert"), &["## Status\n\nErsetzt [1. Dateien](1.md)\n\nAkzeptiert\n"]);
}
