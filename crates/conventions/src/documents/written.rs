//! The value of a field, as it is written.

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Written {
    Empty,
    Text(String),
    List(Vec<String>),
    Nested,
    /// Aliases are not expanded, because a short file can have very many.
    Alias,
}

impl Written {
    /// A text with its lines joined.
    pub(super) fn text(text: &str) -> Self {
        Self::Text(text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" "))
    }

    /// The same for a syntax that cannot tell an empty text from no value.
    pub(super) fn text_or_empty(text: &str) -> Self {
        if text.trim().is_empty() { Self::Empty } else { Self::text(text) }
    }

    pub(super) fn list(items: impl IntoIterator<Item = Self>) -> Self {
        let mut texts = Vec::new();
        for item in items {
            match item {
                Self::Empty => {}
                Self::Text(text) => texts.push(text),
                Self::List(_) | Self::Nested => return Self::Nested,
                Self::Alias => return Self::Alias,
            }
        }
        Self::List(texts)
    }
}
