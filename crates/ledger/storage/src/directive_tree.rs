//! Lists directives as a tree, in which a `/` in an id ends the name of a folder.

use std::ops::Bound;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Row;
use plimsoll_ledger_domain::directives::{Directive, DirectiveId};
use plimsoll_storage::engine::{Direction, KeyRange};

use super::{Ledger, LedgerError, layout};

/// The most retired directives that one page skips.
const RETIRED_MAX: usize = 1_000;

/// A page of one folder, in the order of the bytes of the ids. Retired directives are left out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DirectiveFolder {
    /// The paths of its folders, each ending in `/`.
    pub folders: Vec<String>,
    /// The directives directly in it.
    pub directives: Vec<Directive>,
    /// The first directive of the next page; `None` at the end.
    pub next: Option<DirectiveId>,
}

impl Ledger {
    /// Up to `limit` entries of a folder, which is empty or ends in `/`. A folder within it costs one row, however much it contains.
    pub fn directive_folder(
        &self,
        tenant: &TenantId,
        folder: &str,
        from: Option<&DirectiveId>,
        limit: usize,
    ) -> Result<DirectiveFolder, LedgerError> {
        let (mut page, mut retired) = (DirectiveFolder::default(), 0);
        let end = KeyRange::prefix(&layout::directives(tenant, folder)).end;
        let from = from.map(DirectiveId::as_str).filter(|from| from.starts_with(folder));
        let mut start = Some(from.unwrap_or(folder).to_owned());
        while let Some(key) = start.take() {
            let range = KeyRange { start: Bound::Included(layout::directives(tenant, &key)), end: end.clone() };
            let pick = |row| if let Row::Directive(directive) = row { Some(directive) } else { None };
            for directive in self.scan_rows(tenant, (range, Direction::Forward), pick) {
                let directive = directive?;
                if page.folders.len() + page.directives.len() == limit || retired == RETIRED_MAX {
                    page.next = Some(directive.id);
                    break;
                }
                match directive.id.as_str().strip_prefix(folder).and_then(|rest| rest.split_once('/')) {
                    _ if directive.is_retired => retired += 1,
                    None => page.directives.push(directive),
                    Some((name, _)) => {
                        page.folders.push(format!("{folder}{name}/"));
                        // `0` is the character after `/`.
                        start = Some(format!("{folder}{name}0"));
                        break;
                    }
                }
            }
        }
        Ok(page)
    }
}
