//! What responses say about the amendments of a write.

use plimsoll_domain::projection::{Fact, Repeats, Signature};
use plimsoll_wire::http::v1::{Amendment, Amendments};

use crate::http::access::Caller;

pub(super) fn amendments(fact: &Fact, repeats: &Repeats, caller: &Caller) -> Amendments {
    let amendment = |signature: &Signature| Amendment {
        at: signature.stamp.time.to_text(),
        author: caller.has_token.then(|| signature.author.to_string()),
    };
    let mark = fact.amendments.undo_mark();
    let earlier = |is_undone| {
        let marks = repeats.earlier_marks.iter().filter(|mark| mark.is_undone == is_undone);
        marks.map(|mark| amendment(&mark.signature)).collect()
    };
    Amendments {
        undone_earlier: earlier(true),
        redone_earlier: earlier(false),
        undone: mark.filter(|mark| mark.is_undone).map(|mark| amendment(&mark.signature)),
        redone: mark.filter(|mark| !mark.is_undone).map(|mark| amendment(&mark.signature)),
        erased: fact.amendments.erased().map(|(field, by)| (field.to_string(), amendment(by))).collect(),
        backdated: repeats.backdated.as_ref().map(amendment),
        resolved: repeats.resolved.as_ref().map(amendment),
    }
}
