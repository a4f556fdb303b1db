//! The frames of `plimsoll cluster compact`.

use plimsoll_wire::peer::compaction::{Answer, Question, State};

use super::*;

#[test]
fn golden_frames_of_compaction() {
    for (name, question) in [("compaction-start", Question::Start), ("compaction-report", Question::Report)] {
        expect_frame(23, name, &question, &question.encode(), Question::decode);
    }
    let states = [
        ("compaction-done", State::Done),
        ("compaction-scheduled", State::Scheduled),
        ("compaction-running", State::Running),
        ("compaction-failed", State::Failed("the data disk is full".to_owned())),
        ("compaction-unsupported", State::Unsupported),
    ];
    for (name, state) in states {
        let answer = Answer { is_behind: state == State::Running, state };
        expect_frame(23, name, &answer, &answer.encode(), Answer::decode);
    }
}
