//! The parameter `search` of lists.

/// Matches the names that contain a text, in any letter case. Without the parameter it matches all.
pub struct SearchText(String);

impl SearchText {
    pub fn new(text: Option<&str>) -> Self {
        Self(lowercase(text.unwrap_or_default()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn matches(&self, name: &str) -> bool {
        self.is_empty() || lowercase(name).contains(&self.0)
    }
}

/// Greek has two small sigmas, depending on the position in a word, and a search may end anywhere.
fn lowercase(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { text.to_lowercase().replace('ς', "σ") }
}
