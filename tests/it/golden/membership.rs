//! The frames about members that are dead or have departed.

use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::management::Frame;
use plimsoll_wire::peer::management::{AskReport, Files, Report};
use plimsoll_wire::peer::membership::{Absence, Absences, AskDeparted, Departed, DepartedMember, Remover, Removers};

use super::*;

fn expect<Body: Frame + PartialEq + std::fmt::Debug>(name: &str, body: &Body) {
    expect_frame(23, name, body, &body.encode(), Body::decode);
}

#[test]
fn golden_frames_of_membership() {
    let node = NodeId::new(0x0102_0304_0506_0708);
    expect("ask-departed", &AskDeparted { digest: 0x1122_3344_5566_7788 });
    expect("departed", &Departed(vec![DepartedMember { generation: 1_776_000_000_000, node }]));
    expect("absences", &Absences(vec![Absence { node, millis: 61_000 }]));
    expect("removers", &Removers(vec![Remover { address: "lima.example:7172".to_owned(), is_outvoted: true }]));
}

#[test]
fn golden_reports_with_files() {
    expect("ask-report", &AskReport { settings: 7 });
    for (name, files) in [("report-files-missing", Files::Missing(3)), ("report-files-not-kept", Files::NotKept)] {
        expect(name, &(Report::default(), files));
    }
}
