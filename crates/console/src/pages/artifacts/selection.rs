//! Which artifacts the list has, in which order, and with which columns. All of it is in the address, and each link keeps the rest.

use plimsoll_domain::projection::{AttributeName, REMOVED, status_group};

use crate::form::Form;
use crate::links::{self, Url};

/// More columns of attributes leave no room for the title.
pub(super) const COLUMNS_MAX: usize = 6;

/// In `show`, commas separate the names. This stands for a comma within one, since no name contains it.
const COMMA_IN_NAME: &str = "=";

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Selection<'a> {
    pub(super) prefix: Option<&'a str>,
    pub(super) search: Option<&'a str>,
    pub(super) conditions: &'a [Condition<'a>],
    /// Only artifacts that have a lost decision, or only those that have none.
    pub(super) conflicted: Option<bool>,
    pub(super) order: Order<'a>,
    /// The names of the attributes that have a column.
    pub(super) columns: &'a [String],
    /// The field whose values are offered as filters.
    pub(super) offered: Option<Field<'a>>,
}

/// A filter, as a parameter of the API and of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Condition<'a> {
    pub(super) test: Test,
    /// A group, a status, the name of an attribute, or `NAME=VALUE`.
    pub(super) text: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Test {
    Group,
    ExceptGroup,
    Status,
    ExceptStatus,
    Attribute,
    AnyAttribute,
    ExceptAttribute,
    WithoutAttribute,
}

impl Test {
    const ALL: [Self; 8] = [
        Self::Group,
        Self::ExceptGroup,
        Self::Status,
        Self::ExceptStatus,
        Self::Attribute,
        Self::AnyAttribute,
        Self::ExceptAttribute,
        Self::WithoutAttribute,
    ];

    pub(super) const fn parameter(self) -> &'static str {
        match self {
            Self::Group => "group",
            Self::ExceptGroup => "except_group",
            Self::Status => "status",
            Self::ExceptStatus => "except_status",
            Self::Attribute => "attribute",
            Self::AnyAttribute => "any_attribute",
            Self::ExceptAttribute => "except_attribute",
            Self::WithoutAttribute => "without_attribute",
        }
    }

    pub(super) const fn of(self, text: &str) -> Condition<'_> {
        Condition { test: self, text }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Field<'a> {
    Status,
    Attribute(&'a str),
}

impl<'a> Field<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        if text == "status" { Some(Self::Status) } else { attribute_in(text).map(Self::Attribute) }
    }

    pub(super) fn parameter(self) -> String {
        match self {
            Self::Status => "status".to_owned(),
            Self::Attribute(name) => format!("attribute:{name}"),
        }
    }
}

/// `owner` in `attribute:owner`.
fn attribute_in(text: &str) -> Option<&str> {
    text.strip_prefix("attribute:").filter(|name| AttributeName::parse(name).is_ok())
}

impl<'a> Condition<'a> {
    pub(super) fn field(self) -> Field<'a> {
        match self.test {
            Test::Group | Test::ExceptGroup | Test::Status | Test::ExceptStatus => Field::Status,
            Test::WithoutAttribute => Field::Attribute(self.text),
            Test::Attribute | Test::AnyAttribute | Test::ExceptAttribute => {
                Field::Attribute(self.text.split_once('=').unwrap_or_default().0)
            }
        }
    }
}

/// A column that the list can be sorted by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Column<'a> {
    Title,
    Id,
    Attribute(&'a str),
    Status,
    Since,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order<'a> {
    Ascending(Column<'a>),
    Descending(Column<'a>),
}

impl Default for Order<'_> {
    fn default() -> Self {
        Self::NEWEST_FIRST
    }
}

impl<'a> Order<'a> {
    pub(super) const NEWEST_FIRST: Self = Self::Descending(Column::Since);
    pub(super) const OLDEST_FIRST: Self = Self::Ascending(Column::Since);

    fn parse(text: &'a str) -> Option<Self> {
        let column = |name| match name {
            "title" => Some(Column::Title),
            "id" => Some(Column::Id),
            "status" => Some(Column::Status),
            "since" => Some(Column::Since),
            _ => attribute_in(name).map(Column::Attribute),
        };
        match text.strip_prefix('-') {
            Some(name) => column(name).map(Self::Descending),
            None => column(text).map(Self::Ascending),
        }
    }

    fn parameter(self) -> String {
        let (sign, column) = match self {
            Self::Ascending(column) => ("", column),
            Self::Descending(column) => ("-", column),
        };
        match column {
            Column::Title => format!("{sign}title"),
            Column::Id => format!("{sign}id"),
            Column::Attribute(name) => format!("{sign}attribute:{name}"),
            Column::Status => format!("{sign}status"),
            Column::Since => format!("{sign}since"),
        }
    }

    /// Its name in an address. The default has none.
    pub(super) fn unless_default(self) -> Option<String> {
        (self != Self::default()).then(|| self.parameter())
    }
}

impl<'a> Selection<'a> {
    pub(super) fn of(query: &'a Form, conditions: &'a [Condition<'a>], columns: &'a [String]) -> Self {
        Self {
            prefix: query.get("prefix"),
            search: query.trimmed("search"),
            conditions,
            conflicted: query.get("conflicted").and_then(|text| text.parse().ok()),
            order: query.get("order").and_then(Order::parse).unwrap_or_default(),
            columns,
            offered: query.get("values").and_then(Field::parse),
        }
    }

    /// The texts of the conditions of one kind.
    pub(super) fn texts(&self, test: Test) -> impl Iterator<Item = &'a str> + use<'a> {
        self.conditions.iter().filter(move |condition| condition.test == test).map(|condition| condition.text)
    }

    /// The text of the condition of one kind, if there is exactly one.
    pub(super) fn only(&self, test: Test) -> Option<&'a str> {
        let mut texts = self.texts(test);
        texts.next().filter(|_| texts.next().is_none())
    }

    pub(super) fn has(&self, test: Test) -> bool {
        self.texts(test).next().is_some()
    }

    pub(super) fn filters_by_status(&self) -> bool {
        self.conditions.iter().any(|condition| condition.field() == Field::Status)
    }

    /// Whether the conditions for groups let the list have this one.
    pub(super) fn lists_group(&self, group: &str) -> bool {
        let is_named_by = |test| self.texts(test).any(|spelling| status_group(spelling) == group);
        let is_wanted = if self.has(Test::Group) { is_named_by(Test::Group) } else { group != REMOVED };
        is_wanted && !is_named_by(Test::ExceptGroup)
    }

    pub(super) fn link(&self) -> Url {
        self.filters(Url::new(links::ARTIFACTS), |_| true)
            .with_some("search", self.search)
            .with_some("order", self.order.unless_default())
            .with_some("show", self.show())
            .with_some("values", self.offered.map(Field::parameter))
    }

    /// The link to this list with only the conditions that are kept, and one more.
    pub(super) fn link_with(&self, is_kept: impl Fn(Condition<'_>) -> bool, added: Option<Condition<'_>>) -> Url {
        let mut conditions = Vec::from_iter(self.conditions.iter().copied().filter(|condition| is_kept(*condition)));
        conditions.extend(added.filter(|added| !conditions.contains(added)));
        conditions.sort_by_key(|condition| condition.test);
        Selection { conditions: &conditions, ..*self }.link()
    }

    /// The link to the rows of this list that have `NAME=VALUE`. The value replaces the alternatives to it that were chosen.
    pub(super) fn link_narrowed_to(&self, filter: &str) -> Url {
        let wanted = Test::AnyAttribute.of(filter);
        let is_alternative = |other: Condition<'_>| other.test == wanted.test && other.field() == wanted.field();
        // A row that is listed for another value has a list with both.
        if !self.conditions.contains(&wanted) && self.conditions.iter().copied().any(is_alternative) {
            return self.link_with(|_| true, Some(Test::Attribute.of(filter)));
        }
        self.link_with(|other| !is_alternative(other), Some(wanted))
    }

    /// The columns, as an address has them.
    pub(super) fn show(&self) -> Option<String> {
        let names: Vec<String> = self.columns.iter().map(|name| name.replace(',', COMMA_IN_NAME)).collect();
        (!names.is_empty()).then(|| names.join(","))
    }

    pub(super) fn is_filtered(&self) -> bool {
        self.prefix.or(self.search).is_some() || !self.conditions.is_empty() || self.conflicted.is_some()
    }

    pub(super) fn list_url(&self) -> Url {
        self.listed(Url::new("/projections"), |_| true).with("order", self.order.parameter())
    }

    /// Counts the artifacts of the list.
    pub(super) fn total_url(&self) -> Url {
        self.listed(Url::new("/status-groups"), |_| true).with("limit", 1)
    }

    /// No other filter applies, so that a name stays on offer while no listed artifact has it.
    pub(super) fn names_url(&self) -> Url {
        Url::new("/attribute-names").with_some("prefix", self.prefix)
    }

    /// The counts leave out the conditions for statuses, so that another group can still be chosen.
    pub(super) fn groups_url(&self) -> Url {
        let url = self.filters(Url::new("/status-groups"), |condition| condition.field() != Field::Status);
        url.with_some("text", self.search)
    }

    /// The counts leave out the choices that were made among these values, so that the others can still be chosen.
    pub(super) fn values_url(&self, name: &str) -> Url {
        let is_used =
            |condition: Condition<'_>| condition.field() != Field::Attribute(name) || condition.test == Test::Attribute;
        self.listed(Url::new("/attribute-values").with("name", name), is_used)
    }

    /// Removed documents are listed only if they are asked for.
    fn listed(&self, url: Url, is_used: impl Fn(Condition<'_>) -> bool) -> Url {
        let except_group = (!self.has(Test::Group) && !self.has(Test::Status)).then_some(REMOVED);
        self.filters(url, is_used).with_some("except_group", except_group).with_some("text", self.search)
    }

    fn filters(&self, url: Url, is_used: impl Fn(Condition<'_>) -> bool) -> Url {
        let conditions = self.conditions.iter().filter(|condition| is_used(**condition));
        conditions
            .fold(url.with_some("prefix", self.prefix).with_some("conflicted", self.conflicted), |url, condition| {
                url.with(condition.test.parameter(), condition.text)
            })
    }
}

/// The conditions in an address. The search form sends an empty group for none.
pub(super) fn conditions(query: &Form) -> Vec<Condition<'_>> {
    let of_kind = |test: Test| query.all(test.parameter()).iter().map(move |text| test.of(text));
    let mut conditions = Vec::from_iter(Test::ALL.into_iter().flat_map(of_kind));
    conditions.retain(|condition| !condition.text.is_empty());
    // A single value means the same in both forms, but only that for alternatives lets the visitor add another.
    let given = conditions.clone();
    let asks_for_value = |condition: &&Condition<'_>| matches!(condition.test, Test::Attribute | Test::AnyAttribute);
    for condition in
        conditions.iter_mut().filter(|condition| condition.test == Test::Attribute && condition.text.contains('='))
    {
        if given.iter().filter(asks_for_value).filter(|other| other.field() == condition.field()).count() == 1 {
            condition.test = Test::AnyAttribute;
        }
    }
    // The alternatives for one name stand together.
    conditions
        .sort_by_key(|condition| (condition.test, (condition.test == Test::AnyAttribute).then(|| condition.field())));
    conditions
}

/// The names in `show=owner,priority`, each once.
pub(super) fn columns(query: &Form) -> Vec<String> {
    let mut columns = Vec::new();
    for written in query.all("show").iter().flat_map(|names| names.split(',')) {
        let name = written.replace(COMMA_IN_NAME, ",");
        if AttributeName::parse(&name).is_ok() && !columns.contains(&name) && columns.len() < COLUMNS_MAX {
            columns.push(name);
        }
    }
    columns
}
