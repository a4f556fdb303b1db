//! Reads the message of a commit, in the forms of [`super::forms`].

mod revert_body;
mod undoing;

use plimsoll_ledger_domain::whereabouts::RepositoryName;

use self::revert_body::{claim_of_body, references_in, revert_words, reverted_ids, titles_in};
use self::undoing::{Undoing, rolls_something_back};
use super::clue::{Clue, Key, Link, Rank, RevertClaim, Sign, Target};
use super::forms::{Form, forms};
use super::references::{References, clip, commit, digits, number, places, split_word};
use super::title::{groups, without_groups, without_tag};

/// The most clues that one message gives.
const CLUES_MAX: usize = 256;
/// The most bytes of a title that are searched for references.
const TITLE_MAX: usize = 4096;
/// The greatest distance in bytes from "revert" to a reference that counts as a mention.
const NEAR: usize = 90;

/// The title of a message, its clues, and whether it calls its commit a revert.
pub(super) fn read<'a>(message: &'a str, repository: Option<&RepositoryName>) -> (&'a str, Vec<Clue>, RevertClaim) {
    let (title, body) = first_line(message);
    let mut reader = Reader { references: References(repository), clues: Vec::new() };
    let wrapper = Wrapper::of(title, reader.references);
    // The author's title is inside the forge's words, as in `Merged PR 7: Log in`, or else begins the body.
    let text = wrapper.as_ref().map_or(title, |wrapper| wrapper.title.unwrap_or_else(|| first_line(body).0));
    let text = text.to_ascii_lowercase();
    let branch = wrapper.as_ref().map_or("", |wrapper| wrapper.branch).to_ascii_lowercase();
    let body = own_words(body);
    reader.merges(title, wrapper.as_ref(), &body);
    reader.closes(&body);
    let in_text = Undoing::of(&text);
    let in_branch = Undoing::of(&branch);
    let of_title = in_text.iter().chain(&in_branch).map(Undoing::claim).max();
    let in_text = in_text.filter(Undoing::counts_in_title);
    reader.copies(&body, in_text.iter().chain(&in_branch).any(|undoing| !undoing.is_reapply && undoing.is_leading));
    let is_verb = |word: &&Undoing<'_>| word.is_leading || !word.may_be_topic;
    reader.backports(
        &text,
        in_text.as_ref().filter(is_verb),
        in_branch.as_ref().filter(is_verb).map_or(&branch, |undoing| undoing.before),
    );
    reader.reverts(in_text.as_ref(), in_branch.as_ref(), &body);
    let claim = reader.doubts(&text, of_title.unwrap_or(RevertClaim::None), &body);
    (title, reader.clues, claim)
}

/// The title of a pull request whose merge has it in the body, as at GitHub and GitLab.
pub(super) fn title_in_body(message: &str) -> Option<&str> {
    let (title, body) = first_line(message);
    let has_none = Wrapper::of(title, References(None))?.title.is_none();
    let line = first_line(body).0;
    // `# Conflicts:` is a comment of git, and `#12 Log in` a title.
    let is_comment = line.strip_prefix('#').is_some_and(|rest| !rest.starts_with(char::is_numeric));
    (has_none && !line.is_empty() && !is_comment && !line.starts_with('*')).then_some(line)
}

/// The title without a forge's words around it, and without `(#7)` after it.
pub(super) fn plain_summary(title: &str) -> &str {
    without_groups(Wrapper::of(title, References(None)).and_then(|wrapper| wrapper.title).unwrap_or(title))
}

/// Every key under which a revert could quote this title. `[1.2] ui: Log in (#7)` is also found without its number, its tag and its scope.
pub(super) fn title_keys(title: &str) -> impl Iterator<Item = Key> {
    let inner = Wrapper::of(title, References(None)).and_then(|wrapper| wrapper.title);
    let mut keys = Vec::new();
    for whole in [title].into_iter().chain(inner) {
        for text in [whole].into_iter().chain(groups(whole).map(|(rest, _)| rest)) {
            let untagged = without_tag(text);
            let unscoped = untagged.split_once(": ").filter(|(scope, _)| !scope.contains([' ', '"']));
            let shorter = [Some(untagged).filter(|it| it.len() < text.len()), unscoped.map(|(_, rest)| rest)];
            let texts = [text].into_iter().chain(shorter.into_iter().flatten());
            keys.extend(texts.filter(|text| !text.is_empty()).map(|text| Key::of([text])));
        }
    }
    keys.sort_unstable();
    keys.dedup();
    keys.into_iter()
}

fn first_line(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    let (line, rest) = text.split_once('\n').unwrap_or((text, ""));
    (line.trim_end(), rest)
}

/// The body in lower case, without what it quotes from mails and release notes.
fn own_words(body: &str) -> String {
    let body = body.to_ascii_lowercase();
    if !body.contains('>') && !body.contains("<a href") {
        return body;
    }
    let is_quote = |line: &str| line.trim_start().starts_with('>') || line.contains("<a href") || line.contains("<li>");
    body.split_inclusive('\n').filter(|line| !is_quote(line)).collect()
}

fn begins_line(before: &str) -> bool {
    matches!(before.trim_end_matches([' ', '\t']).bytes().last(), None | Some(b'\n'))
}

/// Whether the last word is `this`, as before `backport` in `This backport #7 is small`.
fn ends_with_this(before: &str) -> bool {
    before.trim_end().strip_suffix("this").is_some_and(|rest| !rest.ends_with(char::is_alphanumeric))
}

/// What follows `start` in each line that begins with it, with the position of the line.
fn lines_after<'a>(body: &'a str, start: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
    places(body, start).filter(|(before, _)| begins_line(before)).map(|(before, rest)| (before.len(), rest))
}

/// The parts of a title that a forge wrote. `Merge pull request #9 from acme/revert-7-login` has the number #9, the branch
/// `revert-7-login`, and no title.
#[derive(Default)]
struct Wrapper<'a> {
    numbers: Vec<Target>,
    title: Option<&'a str>,
    branch: &'a str,
    /// Whether numbers at the end are something else than pull requests, as the work item in `Merged PR 7: Log in (#3)`.
    ignores_groups: bool,
}

impl<'a> Wrapper<'a> {
    fn of(title: &'a str, references: References<'_>) -> Option<Self> {
        forms().find_map(|form| match form {
            Form::Wrapper(pattern) if pattern.as_bytes().first() == title.as_bytes().first() => {
                Self::matching(pattern, title, references)
            }
            _ => None,
        })
    }

    /// Matches a title with the pattern of a [`Form::Wrapper`].
    fn matching(pattern: &str, title: &'a str, references: References<'_>) -> Option<Self> {
        let mut parts = pattern.split('{');
        let mut rest = title.strip_prefix(parts.next()?)?;
        let mut wrapper = Self::default();
        for part in parts {
            let (name, literal) = part.split_once('}')?;
            let end = match name {
                "number" | "digits" => {
                    let bare = || digits(rest).map(|(value, after)| (number(value, Sign::Hash), after));
                    let (target, after) = if name == "digits" { bare() } else { references.marked(rest) }?;
                    wrapper.numbers.push(target);
                    rest.len() - after.len()
                }
                _ if literal.is_empty() => rest.len(),
                // The title may contain what follows it: `Merge pull request 'Fix 'a' (#3)' (#7)`.
                "title" => rest.rfind(literal)?,
                _ => rest.find(literal)?,
            };
            let (value, after) = rest.split_at(end);
            match name {
                "title" | "whole title" => wrapper.title = Some(value),
                "branch" => wrapper.branch = value.split(' ').next()?,
                "numbers" => {
                    for word in value.split_whitespace().take(CLUES_MAX) {
                        wrapper.numbers.push(references.marked(word)?.0);
                    }
                }
                _ => {}
            }
            wrapper.ignores_groups |= name == "whole title";
            rest = after.strip_prefix(literal)?;
        }
        rest.is_empty().then_some(wrapper)
    }
}

struct Reader<'a> {
    references: References<'a>,
    clues: Vec<Clue>,
}

impl Reader<'_> {
    /// Adds a clue for each new target. A commit's own number gives no second clue, and a doubt adds nothing to a target that is known.
    fn add(&mut self, link: Link, targets: impl IntoIterator<Item = Target>) {
        for target in targets {
            if self.clues.len() == CLUES_MAX {
                return;
            }
            let is_weak = matches!(link, Link::MayRevert | Link::Mentions);
            let is_repeated = |known: &Clue| match known.link {
                // `revert: Log in (#7) (#9)` may revert what it follows.
                Link::Follows if link != Link::Mentions => known.link == link,
                _ => known.link == link || known.link == Link::Merges || is_weak,
            };
            if !self.clues.iter().any(|known| is_same(target, known.target) && is_repeated(known)) {
                self.clues.push(Clue { link, target });
            }
        }
    }

    /// Reads the numbers that the commit gives as its own: from a wrapper, the end of the title, or a trailer.
    fn merges(&mut self, title: &str, wrapper: Option<&Wrapper<'_>>, body: &str) {
        self.add(Link::Merges, wrapper.iter().flat_map(|wrapper| wrapper.numbers.iter().copied()));
        if !wrapper.is_some_and(|wrapper| wrapper.ignores_groups) {
            // `Log in (#7) (#9)` merges #9, and follows #7.
            for (place, (_, number)) in groups(title).enumerate() {
                self.add(if place == 0 && self.clues.is_empty() { Link::Merges } else { Link::Follows }, number);
            }
        }
        let mut trailers = Vec::new();
        for form in forms() {
            let Form::Trailer(start, sign) = form else { continue };
            for (place, rest) in lines_after(body, start) {
                let rest = rest.trim_start_matches([' ', '\t', '<']);
                let bare = || digits(rest).map(|(value, _)| number(value, sign));
                let target = self.references.marked(rest).map(|(target, _)| target).or_else(bare);
                trailers.extend(target.filter(|target| sign_of(*target).is_some()).map(|target| (place, target)));
            }
        }
        // A backport keeps the trailer of its original, and adds its own: `PR-URL: #7`, then `Backport-PR-URL: #9`. If the title has
        // a number with the same sign already, as `Log in (#9)`, even the last trailer names the original.
        trailers.sort_unstable_by_key(|(place, _)| *place);
        if let Some((_, last)) = trailers.pop() {
            let is_taken = self.clues.iter().any(|it| it.link == Link::Merges && sign_of(it.target) == sign_of(last));
            self.add(if is_taken { Link::Backports } else { Link::Merges }, [last]);
        }
        self.add(Link::Backports, trailers.into_iter().map(|(_, target)| target));
    }

    /// Reads the lines `Closes #7`, last first: a maintainer adds the pull request below the lines of its author.
    fn closes(&mut self, body: &str) {
        if self.clues.iter().any(|clue| clue.link == Link::Merges) {
            return;
        }
        for form in forms() {
            let Form::Closing(start) = form else { continue };
            let named = lines_after(body, start).take(CLUES_MAX).filter_map(|(_, rest)| {
                let (target, _) = self.references.marked(rest.trim_start_matches([':', ' ']))?;
                sign_of(target).map(|_| target)
            });
            let named: Vec<_> = named.collect();
            self.add(Link::Closes, named.into_iter().rev());
        }
    }

    /// The original of a backport is named by its number, and the original of a copy by its id.
    fn add_origins(&mut self, targets: Vec<Target>) {
        for target in targets {
            self.add(if sign_of(target).is_some() { Link::Backports } else { Link::Copies }, [target]);
        }
    }

    /// Reads the originals that the body names: `(cherry picked from commit 4f1c2e9)`, `Backport of #7`, or a `Change-Id`.
    fn copies(&mut self, body: &str, is_revert: bool) {
        for form in forms() {
            match form {
                Form::CopiedId(start, end) if body.contains(end) => {
                    for (_, rest) in places(body, start).take(CLUES_MAX) {
                        let (word, rest) = split_word(rest.trim_start());
                        self.add(Link::Copies, commit(word).filter(|_| rest.starts_with(end)));
                    }
                }
                // A revert may say `The backport of #7 broke the build`.
                Form::Origin(start) | Form::BareOrigin(start) if !is_revert => {
                    // `Backport #7` counts, and `We cannot backport #7` does not.
                    let is_anywhere = matches!(form, Form::Origin(_));
                    let counts = |before| is_anywhere || begins_line(before) || ends_with_this(before);
                    for (_, rest) in places(body, start).filter(|(before, _)| counts(before)).take(CLUES_MAX) {
                        self.add_origins(self.references.leading(rest, false));
                    }
                }
                Form::ChangeId(start) => {
                    let id = lines_after(body, start).last().and_then(|(_, rest)| rest.lines().next()).map(str::trim);
                    self.add(Link::SameChange, id.filter(|id| !id.is_empty()).map(|id| Target::Text(Key::of([id]))));
                }
                _ => {}
            }
        }
    }

    /// Reads the originals that the title or the merged branch names: `Log in (cherry-pick #7 for 1.2)`, `cherry-pick-4f1c2e9`.
    fn backports(&mut self, title: &str, undoing: Option<&Undoing<'_>>, branch: &str) {
        let texts = undoing.map_or([title, "", ""], |undoing| {
            let [before, after] = undoing.outside_quotes();
            // `Revert the backport of #7` is no backport.
            [undoing.before, before.find('(').map_or("", |place| &before[place..]), after]
        });
        let mut direct = Vec::new();
        let (mut in_title, mut in_branch) = (false, false);
        for form in forms() {
            let Form::BackportWord(word) = form else { continue };
            for (text, is_title) in texts.into_iter().map(|text| (text, true)).chain([(branch, false)]) {
                for (_, rest) in places(clip(text, TITLE_MAX), word) {
                    *(if is_title { &mut in_title } else { &mut in_branch }) = true;
                    let rest = rest.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
                    let rest = if is_title { without_groups(rest) } else { rest };
                    direct.extend(self.references.leading(rest, true));
                }
            }
        }
        // In `mergify/bp/1.2/pr-7`, the number does not follow the word directly.
        if in_branch {
            let numbers = places(branch, "pr-").take(CLUES_MAX).filter_map(|(_, rest)| digits(rest));
            direct.extend(numbers.map(|(value, _)| number(value, Sign::Bare)));
        }
        // Nor does it in `[backport 1.2] Log in, from #7`. Then every number in the title counts.
        if in_title && direct.is_empty() && undoing.is_none() {
            direct = self.references.within(title, TITLE_MAX);
            direct.retain(|target| sign_of(*target).is_some());
        }
        self.add_origins(direct);
    }

    /// Reads the targets of a revert or a reapplication, if the title or the merged branch has a word for it. [`Rank`] has examples.
    fn reverts(&mut self, title: Option<&Undoing<'_>>, branch: Option<&Undoing<'_>>, body: &str) {
        let Some(first) = title.or(branch) else { return };
        let references = self.references;
        let is_certain = |link| match link {
            _ if first.is_partial => false,
            Link::Reverts(Rank::Id) | Link::Reapplies(_) => true,
            _ if first.is_scope => false,
            Link::Reverts(Rank::Title | Rank::PlainTitle) => first.is_leading && !first.may_be_topic,
            _ => first.is_leading,
        };
        // `Partially revert "A"` and `Do not revert "A"` give only doubts, and `Partially reland "A"` gives nothing.
        let mut add = |link: Link, targets: Vec<Target>| match link {
            _ if is_certain(link) => self.add(link, targets),
            Link::Reverts(_) => self.add(Link::MayRevert, targets),
            _ => {}
        };
        add(Link::Reverts(Rank::Id), reverted_ids(body, references));
        if let Some(title) = title {
            let text = |text: &str| Vec::from_iter((!text.is_empty()).then(|| Target::Text(Key::of([text]))));
            let rest = title.rest();
            let quoted = title.quoted();
            if let Some((_, inside, _)) = quoted {
                add(title.link(Rank::QuotedTitle), text(inside.trim()));
                add(title.link(Rank::QuotedNumber), Vec::from_iter(own_number(inside, references)));
            }
            add(title.link(Rank::Reference), references.leading(without_groups(rest), false));
            // In `revert: Add a "Save" button`, the quotes belong to the reverted title.
            if quoted.is_none_or(|(before, ..)| !before.is_empty()) {
                // Of two groups, as in `revert: Log in (#7) (#9)`, the last is the revert's own number.
                let shorter = groups(rest).next().filter(|_| groups(rest).nth(1).is_some());
                add(title.link(Rank::Title), text(shorter.map_or(rest, |(rest, _)| rest)));
                if without_groups(rest) != rest {
                    add(title.link(Rank::PlainTitle), text(without_groups(rest)));
                }
            }
        }
        if let Some(branch) = branch {
            add(branch.link(Rank::Reference), references.leading(branch.after, true));
        }
        for form in forms() {
            let Form::RevertLine(start) = form else { continue };
            for (_, rest) in lines_after(body, start).take(CLUES_MAX) {
                let mut numbers = references.leading(rest, false);
                numbers.retain(|target| sign_of(*target).is_some());
                add(first.link(Rank::BodyNumber), numbers);
            }
        }
    }

    /// Reads everything else that a revert names, and returns the claim of the whole message.
    fn doubts(&mut self, title: &str, of_title: RevertClaim, body: &str) -> RevertClaim {
        let of_title = if rolls_something_back(title) { RevertClaim::Declared } else { of_title };
        let words = revert_words(body);
        let of_body = claim_of_body(body, &words);
        self.doubts_near(&words);
        if of_title == RevertClaim::Declared {
            // `Revert the column added in #7`. A quoted title has references of its own.
            let unquoted = title.split('"').next().unwrap_or_default();
            for (_, origin) in ["from ", "in ", "of ", "by "].iter().flat_map(|word| places(unquoted, word)) {
                self.add(Link::MayRevert, self.references.leading(origin, false));
            }
        }
        if of_title != RevertClaim::None {
            self.add(Link::Mentions, self.references.within(title, TITLE_MAX).into_iter().chain(titles_in(title)));
        }
        if of_title == RevertClaim::Declared || of_body != RevertClaim::None {
            self.add(Link::Mentions, references_in(body, self.references).into_iter().chain(titles_in(body)));
        }
        let of_clue = |clue: &Clue| match clue.link {
            Link::Reverts(_) => RevertClaim::Declared,
            Link::MayRevert | Link::Mentions => RevertClaim::Possible,
            _ => RevertClaim::None,
        };
        self.clues.iter().map(of_clue).fold(of_title.max(of_body), Ord::max)
    }

    /// Reads the references after words for a revert in any body. `This reverts commit 4f1c2e9, which broke #7` may revert the commit, and mentions #7.
    fn doubts_near(&mut self, words: &[(&str, &str)]) {
        for (_, rest) in words {
            self.add(Link::MayRevert, self.references.leading(rest, false));
        }
        for (_, rest) in words {
            // In the revert of a merge, `reversing changes made to 9a9a9a9` names the parent that stays.
            let end = clip(rest, NEAR).find("reversing").unwrap_or(NEAR);
            self.add(Link::Mentions, self.references.within(rest, end));
        }
    }
}

/// The number that a quoted title had as its own: #7 for `Log in (#7)`, and for `Merge pull request #7 from acme/login`.
fn own_number(title: &str, references: References<'_>) -> Option<Target> {
    // The patterns begin with a capital, which the quote has lost.
    let in_wrapper = forms().find_map(|form| match form {
        Form::Wrapper(pattern) => Wrapper::matching(&pattern.to_ascii_lowercase(), title, references),
        _ => None,
    });
    let in_wrapper = in_wrapper.and_then(|wrapper| wrapper.numbers.last().copied());
    in_wrapper.or_else(|| groups(title).find_map(|(_, number)| number))
}

const fn sign_of(target: Target) -> Option<Sign> {
    match target {
        Target::Number { number, .. } => Some(number.sign),
        Target::Commit { .. } | Target::Text(_) => None,
    }
}

fn is_same(written: Target, known: Target) -> bool {
    match (written, known) {
        (Target::Number { number, other_repository }, Target::Number { number: own, other_repository: its }) => {
            number.means(own) && other_repository == its
        }
        _ => written == known,
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_test_size::small_or_full;

    use super::super::title::{authorship_key, plain_title};
    use super::*;

    #[test]
    fn a_title_is_found_under_what_a_revert_quotes() {
        let title = "[1.2] ui: Log in (#7) (cherry-pick #7 for 1.2) (#9)";
        for quote in [title, "ui: Log in (#7)", "[1.2] ui: Log in", "log in"] {
            assert!(title_keys(title).any(|key| key == Key::of([quote])), "{quote}");
        }
        assert!(title_keys("Merged PR 7: Log in").any(|key| key == Key::of(["Log in"])));
        assert_eq!(plain_title(title), "ui: Log in");
        assert_eq!(authorship_key("a", title), authorship_key("a", "ui: Log in (#7)"));
        assert_ne!(authorship_key("a", title), authorship_key("b", title));
    }

    #[test]
    fn huge_messages_have_few_clues() {
        for piece in ["revert #N ", " (#N)", "\nPR-URL: #N", "backport ", "é", "revert-", "commit  ", " "] {
            let text: String =
                (1..small_or_full(5_000, 30_000)).map(|count| piece.replace('N', &count.to_string())).collect();
            let message = format!("Revert {text}\n\n{text}");
            let (title, clues, _) = read(&message, None);
            assert!(clues.len() <= CLUES_MAX && title_keys(title).count() <= CLUES_MAX);
        }
    }
}
