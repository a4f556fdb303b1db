//! Asks whether any artifact has a text, or one that comes close. The warnings about filters rest on this.

use super::listed::Field;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probe {
    pub field: Field,
    pub text: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Finding {
    /// Whether an artifact has the text. The texts that come close are only given if none has.
    pub is_found: bool,
    /// Whether an artifact has any text in the field.
    pub is_field_used: bool,
    /// The least text in use that differs only in letter case, in `_` for `-`, or in the spaces around it.
    pub similar: Option<String>,
    /// The least text in use that has the text between commas.
    pub containing: Option<String>,
}

impl Probe {
    pub(super) fn comes_close(&self, text: &str) -> bool {
        self.is_similar_to(text) || self.is_part_of(text)
    }

    fn is_similar_to(&self, text: &str) -> bool {
        let folded =
            |character: char| if character == '_' { '-' } else { character.to_lowercase().next().unwrap_or(character) };
        text.trim().chars().map(folded).eq(self.text.trim().chars().map(folded))
    }

    fn is_part_of(&self, text: &str) -> bool {
        text.len() >= self.text.len() && text.split(',').any(|part| part.trim() == self.text)
    }
}

impl Finding {
    /// Takes a text that an artifact has in the field.
    pub(super) fn note(&mut self, probe: &Probe, text: &str) {
        self.is_field_used = true;
        let close = match text {
            _ if self.is_found || text == probe.text => {
                *self = Self { is_found: true, is_field_used: true, ..Self::default() };
                return;
            }
            _ if probe.is_similar_to(text) => &mut self.similar,
            _ if probe.is_part_of(text) => &mut self.containing,
            _ => return,
        };
        if close.as_deref().is_none_or(|known| text < known) {
            *close = Some(text.to_owned());
        }
    }
}
