//! The habits of forges and people in the messages of commits. A new habit is one row.

use self::Form::{
    BackportWord, BareOrigin, ChangeId, Closing, CopiedId, DoubtWord, Group, Origin, ReapplyWord, RevertLine,
    RevertWord, RevertedId, Trailer, Wrapper,
};
use super::clue::Sign::{self, Bang, Hash};

/// Only wrappers mind the letter case. The other forms are written in lower case.
#[derive(Debug, Clone, Copy)]
pub(super) enum Form {
    /// A whole title; the first wrapper that matches counts. `{number}` has a sign and `{digits}` has none. Numbers at the end of
    /// a `{whole title}` are no pull requests. `{}` is any text.
    Wrapper(&'static str),
    /// What is before the digits in parentheses at the end of a title.
    Group(&'static str, Sign),
    /// Begins a line of the body that names the pull request. The sign is for bare digits.
    Trailer(&'static str, Sign),
    /// Begins a line of the body that names a pull request or an issue. It is read only if the commit has no other number.
    Closing(&'static str),
    /// What is before and after the id of the original in the body.
    CopiedId(&'static str, &'static str),
    /// What is before the numbers or ids of the originals in the body, unless the commit is a revert.
    Origin(&'static str),
    /// Like `Origin`, but only at the start of a line or after `This`.
    BareOrigin(&'static str),
    /// Begins the line of the body with Gerrit's id of a change.
    ChangeId(&'static str),
    /// This and the next two forms begin a word of the title or the merged branch.
    BackportWord(&'static str),
    RevertWord(&'static str),
    /// In a title, only at the start, after an optional `[tag]` or `scope:`.
    ReapplyWord(&'static str),
    /// What is before `commit` and its id in the body of a revert.
    RevertedId(&'static str),
    /// Begins a line in the body of a revert that names a pull request.
    RevertLine(&'static str),
    /// Right before or after the word for a revert, or in its scope, it makes a revert a doubt.
    DoubtWord(&'static str),
}

pub(super) fn forms() -> impl Iterator<Item = Form> {
    FORMS.iter().map(|(form, ..)| *form)
}

/// A form, an example, and the clues that the example gives in `acme/web`.
#[rustfmt::skip]
static FORMS: &[(Form, &str, &str)] = &[
    (Wrapper("Merge pull request {number} in {} from {branch}"), "Merge pull request #7 in A/web from x to main", "Merges #7"),
    (Wrapper("Merge pull request {number} from {}/{branch}"), "Merge pull request #9 from acme/revert-7-x", "Merges #9, Reverts(Reference) 7"),
    (Wrapper("Merge pull request {number} from {branch}"), "Merge pull request #9 from revert-pr-7", "Merges #9, Reverts(Reference) 7"),
    (Wrapper("Merge pull request {number}{}"), "Merge pull request #7", "Merges #7"),
    (Wrapper("Merge pull request {digits} from {branch}"), "Merge pull request 47 from a into b", "Merges #47"),
    (Wrapper("Merge pull request '{title}' ({number}) from {branch}"), "Merge pull request 'A (#3)' (#7) from a into b", "Merges #7"),
    (Wrapper("Merge pull request '{title}' ({number}){}"), "Merge pull request 'A' (!3)", "Merges !3"),
    (Wrapper("Merged in {branch} (pull request {number})"), "Merged in a (pull request #9)\n\nRevert \"A\"", "Merges #9, Reverts(QuotedTitle) 'A'"),
    (Wrapper("Pull request {number}: {title}"), "Pull request #7: A", "Merges #7"),
    (Wrapper("Pull request {number}{}"), "Pull request #7", "Merges #7"),
    (Wrapper("Merged PR {digits}: {whole title}"), "Merged PR 7: A (#3)", "Merges #7"),
    (Wrapper("Merged PR {digits}{}"), "Merged PR 7", "Merges #7"),
    (Wrapper("Auto merge of {number} - {}:{branch}, r={}"), "Auto merge of #9 - a:revert-7-x, r=b", "Merges #9, Reverts(Reference) 7"),
    (Wrapper("Auto merge of {number}{}"), "Auto merge of #7", "Merges #7"),
    (Wrapper("Rollup merge of {number} - {}:{branch}, r={}"), "Rollup merge of #7 - a:x, r=b", "Merges #7"),
    (Wrapper("Rollup merge of {number}{}"), "Rollup merge of #7", "Merges #7"),
    (Wrapper("Merge {number}: {title}"), "Merge acme/web#7: A", "Merges #7"),
    (Wrapper("Merge {number}{numbers}"), "Merge #1 #2", "Merges #1, Merges #2"),
    (Wrapper("Merge branch '{branch}'{}"), "Merge branch 'revert-4f1c2e9a' into 'main'", "Reverts(Reference) 4f1c2e9a"),
    (Wrapper("Merge remote-tracking branch '{branch}'{}"), "Merge remote-tracking branch 'o/main' into revert-7-x", ""),
    (Group("#", Hash), "[1.2] A (#7) (#9)", "Merges #9, Follows #7"),
    (Group("!", Bang), "A (!7)", "Merges !7"),
    (Group("gh-", Hash), "A (GH-7)", "Merges #7"),
    (Group("pull request #", Hash), "A (pull request #7)", "Merges #7"),
    (Trailer("see merge request", Bang), "A (#3)\r\n\r\nSee merge request acme/web!7\r\n", "Merges #3, Merges !7"),
    (Trailer("reviewed-on:", Hash), "A\n\nReviewed-on: https://r.example/c/web/+/7", "Merges #7"),
    (Trailer("pull request resolved:", Hash), "A\n\nPull Request resolved: https://github.com/a/b/pull/7", "Merges a/b#7"),
    (Trailer("pull-request:", Hash), "A (#9)\n\nPull-Request: #7", "Merges #9, Backports #7"),
    (Trailer("pr-url:", Hash), "A (#7)\n\nPR-URL: https://github.com/acme/web/pull/7", "Merges #7"),
    (Trailer("backport-pr-url:", Hash), "A\n\nPR-URL: #7\nBackport-PR-URL: #9", "Merges #9, Backports #7"),
    (Closing("closes"), "A\n\nFixes #3\nCloses #7\nCloses: https://github.com/acme/web/pull/8", "Closes #8, Closes #7"),
    (CopiedId("cherry picked from commit", ""), "A\n\n(cherry picked from commit 4f1c2e9a)", "Copies 4f1c2e9a"),
    (CopiedId("cherry-picked from commit", ""), "A\n\nCherry-picked from commit 4f1c2e9a", "Copies 4f1c2e9a"),
    (CopiedId("commit ", " upstream"), "A\n\ncommit 4f1c2e9a upstream.", "Copies 4f1c2e9a"),
    (CopiedId("[ upstream commit", ""), "A\n\n[ Upstream commit 4f1c2e9a ]", "Copies 4f1c2e9a"),
    (Origin("backport of"), "A\n\nBackport of 4f1c2e9a. A backport of #7.", "Copies 4f1c2e9a, Backports #7"),
    (BareOrigin("backport "), "A\n\nBackport #7. This backport #8 is small.", "Backports #7, Backports #8"),
    (Origin("cherry-pick of"), "A\n\nA cherry-pick of #7", "Backports #7"),
    (Origin("cherry pick of"), "A\n\nCherry pick of #7 #8 on 1.2", "Backports #7, Backports #8"),
    (ChangeId("change-id:"), "A\n\nChange-Id: I1\nChange-Id: I2", "SameChange 'I2'"),
    (BackportWord("cherry-pick"), "A (cherry-pick #7 for 1.2) (#9)", "Merges #9, Backports #7"),
    (BackportWord("cherry pick"), "Cherry pick of PR 7", "Backports 7"),
    (BackportWord("cherrypick"), "Cherrypick 7", "Backports 7"),
    (BackportWord("backport"), "[backport 1.2] A, from #7 (#9)", "Merges #9, Backports #7"),
    (BackportWord("mergify/bp/"), "Merge pull request #9 from acme/mergify/bp/1.2/pr-7", "Merges #9, Backports 7"),
    (RevertWord("revert"), "Revert \"A (#7)\" (#9)", "Merges #9, Reverts(QuotedTitle) 'A (#7)', Reverts(QuotedNumber) #7"),
    (RevertWord("undo"), "chore: undo PR 7", "Reverts(Reference) 7, MayRevert 'PR 7'"),
    (RevertWord("rollback"), "Rollback \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("roll back"), "Roll back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("roll-back"), "Roll-back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("rolls back"), "Rolls back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("rolled back"), "Rolled back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("rolled-back"), "Rolled-back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("roll_back"), "roll_back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("reversion"), "Reversion \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("rolling back"), "Rolling back \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("backout"), "Backout \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("back out"), "Back out \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("backed out"), "Backed out \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("backs out"), "Backs out \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("backing out"), "Backing out \"A\"", "Reverts(QuotedTitle) 'A'"),
    (RevertWord("autorevert"), "Autorevert \"A\"", "Reverts(QuotedTitle) 'A'"),
    (ReapplyWord("reapply"), "Reapply \"A\"\n\nThis reverts commit 4f1c2e9a.", "Reverts(Id) 4f1c2e9a, Reapplies(QuotedTitle) 'A'"),
    (ReapplyWord("re-apply"), "Re-apply \"A\"", "Reapplies(QuotedTitle) 'A'"),
    (ReapplyWord("reland"), "Reland: A", "Reapplies(Title) 'A'"),
    (ReapplyWord("re-land"), "Re-land \"A\"", "Reapplies(QuotedTitle) 'A'"),
    (ReapplyWord("revert^2"), "Revert^2 \"A\"", "Reapplies(QuotedTitle) 'A'"),
    (RevertedId("this reverts"), "Revert\n\nThis reverts commit\r\n4f1c2e9a, reversing\nchanges made to 9a9a9a9a.", "Reverts(Id) 4f1c2e9a"),
    (RevertLine("reverts "), "Revert\n\nReverts acme/web#7", "Reverts(BodyNumber) #7"),
    (RevertLine("this reverts "), "Revert\n\nThis reverts CL 7.\nThis reverts merge request !8", "Reverts(BodyNumber) 7, Reverts(BodyNumber) !8"),
    (DoubtWord("partial"), "Partially revert \"A (#7)\"", "MayRevert 'A (#7)', MayRevert #7"),
];

#[cfg(test)]
mod tests {
    use plimsoll_ledger_domain::whereabouts::RepositoryName;
    use plimsoll_test_size::small_or_full;

    use super::super::clue::{Key, Number, RepositoryHash, Target};
    use super::super::message::{read, title_keys};
    use super::*;

    /// Messages that show how the forms work together, and what they read as.
    #[rustfmt::skip]
    static COMBINATIONS: &[(&str, &str)] = &[
        ("Fix #7, follow (#7) up (#7a)", ""),
        ("Revert \"Merge pull request #7 from a/b\"", "Reverts(QuotedTitle) 'Merge pull request #7 from a/b', Reverts(QuotedNumber) #7"),
        ("Revert \"Revert \"A\"\" (#11)", "Merges #11, Reverts(QuotedTitle) 'Revert \"A\"'"),
        ("Revert \"Partial backport #7\"", "Reverts(QuotedTitle) 'Partial backport #7', Mentions #7"),
        ("revert: a: b (#7) (#9)", "Merges #9, Follows #7, Reverts(Title) 'a: b (#7)', Reverts(PlainTitle) 'a: b'"),
        ("revert: a: b (#9)", "Merges #9, Reverts(Title) 'a: b (#9)', Reverts(PlainTitle) 'a: b'"),
        ("Revert #7 and PR 8", "Reverts(Reference) #7, Reverts(Reference) 8, Reverts(Title) '#7 and PR 8'"),
        ("Merge branch 'revert-12345678' into 'main'", "Reverts(Reference) 12345678c, Reverts(Reference) 12345678"),
        ("Merge branch 'revert-16-11-x' into 'main'", ""),
        ("Merge pull request #9 from a/revert-8-backport-7", "Merges #9, Reverts(Reference) 8"),
        ("Merge branch 'cherry-pick-4f1c2e9a-2' into '1.2'", "Copies 4f1c2e9a"),
        ("Merge branch 'backport-18-11' into 'main'\n\nBackport 3 fixes, cherry-pick-3.1", ""),
        ("A\n\nSee merge request https://gitlab.com/acme/web/-/merge_requests/7", "Merges !7"),
        ("A\n\nThis reverts commit 4f1c2e9a, which broke #7.", "MayRevert 4f1c2e9a, Mentions #7"),
        ("A (#9)\n\n* Revert \"B\"\n\nThis reverts commit 4f1c2e9a.", "Merges #9, MayRevert 4f1c2e9a, Mentions 'B'"),
        ("Drop the undocumented \"A\"\n\nBackport of #7", "Backports #7"),
        ("Add an undoable \"A\"", ""),
        ("Do not revert \"A\"", "MayRevert 'A'"),
        ("Prepare for revert of #7", "MayRevert #7, MayRevert 'of #7'"),
        ("WEB-12 Temporarily revert \"A\"", "Reverts(QuotedTitle) 'A'"),
        ("fix(revert): A", "MayRevert 'A'"),
        ("Fix rollback (backport of #7)", "Backports #7, MayRevert '(backport of #7)'"),
        ("feat(rollback): A", "MayRevert 'A'"),
        ("A\n\nThis rolls back the work of #7:\n- B", "Mentions #7, Mentions 'B'"),
        ("A\n\n> Revert #7\n<li>Revert #8</li>", ""),
        ("Revert \"A\"\n\nThe backport of #7 broke the build", "Reverts(QuotedTitle) 'A', Mentions #7"),
        ("Merge pull request #9 from a/revert-8-x\n\nA\n\nThe backport of #7 broke it", "Merges #9, Reverts(Reference) 8, Mentions #7"),
        ("Revert \"A\"\n\n(cherry picked from commit 4f1c2e9a)", "Copies 4f1c2e9a, Reverts(QuotedTitle) 'A'"),
        ("A\n\nWe cannot backport #17", ""),
        ("A (#9)\n\nCloses #7", "Merges #9"),
        ("A\n\nThis closes #7.\nCloses https://github.com/acme/web/issues/8", ""),
        ("Add a test before we reland #57 (#59)", "Merges #59"),
        ("Soon we reland \"A\"", ""),
        ("[1.2] fix(ui): Reland \"A\"", "Reapplies(QuotedTitle) 'A'"),
        ("revert: add partial indexes\n\nThis reverts commit 4f1c2e9a.", "Reverts(Id) 4f1c2e9a, Reverts(Title) 'add partial indexes'"),
        ("revert(ui, partial): A", "MayRevert 'A'"),
        ("Revert (partially) \"A\"", "MayRevert 'A', MayRevert '(partially) \"A\"'"),
    ];

    fn examples() -> impl Iterator<Item = (&'static str, &'static str)> {
        FORMS.iter().map(|(_, example, reading)| (*example, *reading)).chain(COMBINATIONS.iter().copied())
    }

    /// An id of only digits has a `c` after it.
    fn target(text: &str) -> Target {
        if let Some(quoted) = text.strip_prefix('\'') {
            return Target::Text(Key::of([quoted.strip_suffix('\'').unwrap()]));
        }
        let (path, digits) = text.split_once(['#', '!']).unwrap_or(("", text));
        let Ok(value) = digits.parse() else { return Target::commit(text.trim_end_matches('c')).unwrap() };
        let sign = [('#', Hash), ('!', Bang)].into_iter().find(|(mark, _)| text.contains(*mark));
        let other_repository = (!path.is_empty()).then(|| RepositoryHash::of(&RepositoryName::new(path)));
        Target::Number { number: Number { value, sign: sign.map_or(Sign::Bare, |(_, sign)| sign) }, other_repository }
    }

    #[test]
    fn every_example_reads_as_its_row_says() {
        let repository = RepositoryName::new("acme/web");
        let mut wrong = Vec::new();
        for (example, reading) in examples() {
            let expected = reading.split(", ").filter_map(|clue| clue.split_once(' '));
            let expected: Vec<_> = expected.map(|(link, text)| (link.to_owned(), target(text))).collect();
            let clues = read(example, Some(&repository)).1;
            let found: Vec<_> = clues.iter().map(|clue| (format!("{:?}", clue.link), clue.target)).collect();
            if found != expected {
                wrong.push(format!("{example}: {found:?}"));
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    }

    #[test]
    fn no_letter_at_any_place_makes_it_panic() {
        for (example, _) in examples() {
            for (place, _) in example.char_indices().step_by(small_or_full(5, 1)) {
                let (start, end) = example.split_at(place);
                for letter in ["é", "“", "\u{2003}", "\"", "\n"] {
                    for message in [format!("{start}{letter}{end}"), format!("{start}{letter}")] {
                        assert!(title_keys(read(&message, None).0).count() < 100);
                    }
                }
            }
        }
    }
}
