//! The fields of a form, from a query or a body.

use std::collections::BTreeMap;

/// Unlike the API, the console ignores unknown fields: chat programs and mail add some to links.
#[derive(Debug, Clone, Default)]
pub(crate) struct Form(BTreeMap<String, Vec<String>>);

impl Form {
    pub(crate) fn parse(text: &str) -> Self {
        let mut fields: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, value) in form_urlencoded::parse(text.as_bytes()).into_owned() {
            fields.entry(name).or_default().push(value);
        }
        Self(fields)
    }

    /// The values of a field that may be repeated.
    pub(crate) fn all(&self, name: &str) -> &[String] {
        self.0.get(name).map(Vec::as_slice).unwrap_or_default()
    }

    /// The last value of a field. A field that was left empty is `None`.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).last().map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The same for a field that people type or paste into.
    pub(crate) fn trimmed(&self, name: &str) -> Option<&str> {
        self.get(name).map(str::trim).filter(|value| !value.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::links::Url;

    proptest! {
        #[test]
        fn any_query_value_round_trips_through_a_link(name in ".+", other in ".+") {
            let uri: http::Uri = Url::new("/console").with("id", &name).with("page", &other).to_string().parse().unwrap();
            let form = Form::parse(uri.query().unwrap());
            prop_assert_eq!((form.get("id"), form.get("page")), (Some(&*name), Some(&*other)));
        }
    }
}
