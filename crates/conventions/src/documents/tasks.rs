//! The progress of a `tasks.md`, as Kiro, OpenSpec and spec-kit write it.
//!
//! An open task that is overlooked gives a false *Done*. So a list is done only if nothing in it looks open.

use plimsoll_domain::id::Title;

use super::checkboxes::{Checkbox, Context, Mark, is_legend_label};
use super::format::Format;
use super::languages;
use super::markup::is_item;
use super::outline::{Heading, Outline, indent};
use super::task_examples::without_fences_and_comments;
use super::vocabulary::{has, lower_words};
use super::wording;

/// A heading with only these words does not say what the tasks are for.
const GENERIC_WORDS: &str = "and breakdown checklist development do document execution implementation items list md overview plan \
    steps task tasklist tasks to todo todos work";

/// What a legend calls its marks, beside the usual statuses.
const MEANINGS: &str = "failed incomplete optional parallel partial skipped unchecked unstarted erledigt offen 未着手 未完了 進行中 完了 \
    未开始 未完成 待办 进行中 已完成";

/// The minimum extra indentation of a nested item, in columns.
const NESTED_INDENT: usize = 2;

/// Outside a list, a block with this indent is code, if the line above it has one of the [`EXAMPLE_WORDS`].
const CODE_INDENT: usize = 4;

const EXAMPLE_WORDS: &str =
    "beispiel ejemplo example examples exemple form format like looks sample syntax template write written";

struct Task {
    mark: Mark,
    /// Whether it has boxes below it, which count in its place.
    is_parent: bool,
}

/// The checkboxes of a file.
pub(super) struct TaskList {
    tasks: Vec<Task>,
    /// The first line that begins with a box.
    first_line: Option<usize>,
}

/// An item of a list that later lines can be nested in.
struct Item {
    indent: usize,
    /// The index of its task.
    task: Option<usize>,
}

/// Where a line is, relative to a list that explains the marks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Legend {
    Outside,
    BelowLabel,
    Inside,
}

impl Legend {
    fn at(self, line: &str) -> Self {
        let is_empty = line.trim().is_empty();
        match self {
            _ if !line.contains('[') && is_legend_label(line) => Self::BelowLabel,
            Self::BelowLabel if is_empty => self,
            Self::BelowLabel | Self::Inside if !is_empty && !line.starts_with('#') => Self::Inside,
            _ => Self::Outside,
        }
    }

    /// `[B] = blocked` anywhere, and `[B] Blocked` in a legend. A section *Legend* may also have the tasks for that of a chart.
    fn explains(self, checkbox: &Checkbox<'_>, line: &str) -> bool {
        let text = checkbox.after.trim_start_matches(['*', ' ']);
        let is_meaning = |text: &str| wording::is_known_status(text) || has(MEANINGS, &lower_words(text).concat());
        // In a table, the meaning has a cell of its own.
        let has_meaning = || if text.is_empty() { line.split('|').any(is_meaning) } else { is_meaning(text) };
        match ["= ", "means ", "marks "].iter().find_map(|verb| text.strip_prefix(verb)) {
            Some(rest) => {
                checkbox.mark != Mark::Empty || self == Self::Inside || is_meaning(rest) || line.contains("[x]")
            }
            None => self == Self::Inside && has_meaning(),
        }
    }
}

impl TaskList {
    /// `None` if there is no checkbox.
    pub(super) fn of(lines: &[&str]) -> Option<Self> {
        let lines = without_fences_and_comments(lines);
        let context = Context::of(&lines);
        let mut list = Self { tasks: Vec::new(), first_line: None };
        let mut items: Vec<Item> = Vec::new();
        let mut legend = Legend::Outside;
        let mut is_in_paragraph = false;
        let mut follows_example_label = false;
        for (index, line) in lines.iter().enumerate() {
            let line = line.trim_start_matches('>');
            let indent = indent(line);
            legend = legend.at(line);
            let is_code = items.is_empty() && follows_example_label && !is_in_paragraph && indent >= CODE_INDENT;
            if line.trim().is_empty() || is_code {
                is_in_paragraph = false;
                continue;
            }
            let mut boxes = context.checkboxes(line);
            boxes.retain(|checkbox| !legend.explains(checkbox, line));
            let is_heading = line.starts_with('#');
            if is_heading {
                boxes.retain(|checkbox| {
                    !(checkbox.may_be_tag_of(line) && has_tasks(line, &lines[index + 1..], &context))
                });
            }
            let begins_item = !is_heading && (!boxes.is_empty() || is_item(line));
            if begins_item || is_heading || !is_in_paragraph {
                items.retain(|item| item.indent + NESTED_INDENT <= indent);
            }
            is_in_paragraph = !is_heading;
            follows_example_label = !is_heading && lower_words(line).iter().any(|word| has(EXAMPLE_WORDS, word));
            if boxes.iter().any(|checkbox| checkbox.before.is_empty()) && !line.starts_with(['|', '#']) {
                list.first_line.get_or_insert(index);
                if let Some(parent) = items.iter().rev().find_map(|item| item.task) {
                    list.tasks[parent].is_parent = true;
                }
            }
            if begins_item {
                items.push(Item { indent, task: boxes.first().map(|_| list.tasks.len()) });
            }
            list.tasks.extend(boxes.iter().map(|checkbox| Task { mark: checkbox.mark, is_parent: false }));
        }
        list.tasks.iter().any(|task| task.mark != Mark::Unknown).then_some(list)
    }

    /// `None` if no box counts.
    pub(super) fn progress(&self) -> Option<String> {
        let leaves = || self.tasks.iter().filter(|task| !task.is_parent);
        let is_open = |task: &&Task| !matches!(task.mark, Mark::Ticked | Mark::Optional);
        let ticked = leaves().filter(|task| task.mark == Mark::Ticked).count();
        let mut open = leaves().filter(is_open).count();
        if open == 0 {
            // No subtask stands for an open parent now, but the list is not done without it.
            open = self.tasks.iter().filter(is_open).count();
        }
        let is_started = self.tasks.iter().any(|task| matches!(task.mark, Mark::Ticked | Mark::Started));
        let state = match (ticked, open) {
            (0, 0) => return None,
            (_, 0) => "Done",
            _ if is_started => "In progress",
            _ => "Not started",
        };
        Some(format!("{state} ({ticked}/{})", ticked + open))
    }

    /// The text above the first task and the first group of tasks. A status or a heading further down is not that of the whole list.
    pub(super) fn preface<'a>(&self, outline: &Outline<'a>) -> Outline<'a> {
        let first_group = outline.headings.iter().find(|(_, heading)| begins_group(heading)).map(|(index, _)| *index);
        let end = self.first_line.into_iter().chain(first_group).min().unwrap_or(outline.lines.len());
        Outline::of(outline.lines[..end].to_vec())
    }
}

/// Whether the section of a heading has boxes. If it has none, the heading itself may be the task.
fn has_tasks(heading: &str, below: &[&str], context: &Context) -> bool {
    let level = |line: &str| line.len() - line.trim_start_matches('#').len();
    let mut section = below.iter().take_while(|line| !(1..=level(heading)).contains(&level(line)));
    section.any(|line| !context.checkboxes(line).is_empty())
}

fn begins_group(heading: &Heading<'_>) -> bool {
    let is_numbered = heading.text.starts_with("1. ") || heading.text.starts_with("Phase 1");
    let is_of_whole_list = heading.level == 1 || heading.introduces_header() || is_generic(heading.text);
    is_numbered || !is_of_whole_list
}

pub(super) fn is_generic(title: &str) -> bool {
    lower_words(title).iter().all(|word| has(GENERIC_WORDS, word) || has(languages::TASK_LIST_WORDS, word))
}

/// The name of the folder of a task list. `None` for other files, and at the top of the repository.
fn task_list_folder(path: &[u8]) -> Option<&str> {
    if Format::of(path) != Format::TaskList {
        return None;
    }
    str::from_utf8(path).ok()?.rsplit('/').nth(1)
}

/// The title of the file at a path: the one in its text, or the name of its folder for a task list that has none of its own.
pub(crate) fn title_at(path: &[u8], in_text: Option<Title>) -> Option<Title> {
    match task_list_folder(path) {
        Some(folder) if in_text.as_ref().is_none_or(|title| is_generic(title.as_str())) => Title::parse(folder).ok(),
        _ => in_text,
    }
}
