//! What a simulated build really says about the projects of its repository.

use std::collections::BTreeMap;

use plimsoll_ledger_wire::http::v1::BuildResults;
use serde_json::json;

pub(crate) const PROJECTS: [&str; 3] = ["cart", "checkout", "search"];

#[derive(Debug, Clone, Default)]
pub(crate) struct RealResults {
    pub(crate) degrees: BTreeMap<&'static str, f64>,
    pub(crate) are_others_unaffected: bool,
    pub(crate) base: Option<String>,
    pub(crate) is_cut_off: bool,
    /// Whether a worker sends them after the outcome, as with `--analyze`.
    pub(crate) is_late: bool,
}

impl RealResults {
    /// They are drawn from the mark of the attempt, so two builds of a commit differ.
    pub(crate) fn of(mark: &str, parent: Option<&String>) -> Self {
        let [unaffected, base, cut, late, degrees @ ..] = *blake3::hash(mark.as_bytes()).as_bytes();
        let listed = |(project, drawn): (_, u8)| Some((project, *[0.0, 0.5, 1.0].get(usize::from(drawn % 5))?));
        Self {
            degrees: PROJECTS.into_iter().zip(degrees).filter_map(listed).collect(),
            are_others_unaffected: unaffected % 3 != 0,
            base: parent.filter(|_| base % 2 == 0).cloned(),
            is_cut_off: cut % 8 == 0,
            is_late: late % 2 == 0,
        }
    }

    pub(crate) fn lists(&self, project: &str) -> bool {
        !self.is_cut_off && self.degrees.contains_key(project)
    }

    pub(crate) fn file(&self) -> BuildResults {
        let projects: Vec<_> =
            self.degrees.iter().map(|(name, degree)| json!({"name": name, "degree": degree})).collect();
        let others = self.are_others_unaffected.then_some("unaffected");
        let mut text = json!({"projects": projects, "others": others, "base": self.base}).to_string();
        text.truncate(text.len() - usize::from(self.is_cut_off));
        BuildResults::Text(text)
    }
}
