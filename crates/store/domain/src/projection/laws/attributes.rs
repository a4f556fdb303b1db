//! Attributes and the marks of refs.

use serde_json::{Value, json};

use super::*;

/// Gives the transitions of all other laws attributes, removals and marks that compete. The first two have none.
pub(super) fn added_to(metadata: Metadata, id: u8, variant: u8) -> Metadata {
    let (attributes, mark) = match id {
        2 => (json!({"owner": "ann", "labels": ["a"]}), RefMark::Removed),
        3 => (json!({"owner": null, "priority": variant}), RefMark::Restored),
        4 => (json!({"priority": "1", "labels": null}), RefMark::Removed),
        5 => (json!({"owner": variant == 0}), RefMark::Removed),
        _ => return metadata,
    };
    let marked = vec![("acme/web".to_owned(), format!("k-{}", id / 5))];
    metadata.with_attributes(serde_json::from_value(attributes).unwrap()).unwrap().with_marks(mark, marked).unwrap()
}

type Posted = BTreeMap<String, Value>;

fn posted() -> impl Strategy<Value = Posted> {
    let values =
        vec![json!(null), json!(1), json!("1"), json!(["1"]), json!([]), json!(""), json!(true), json!("true")];
    prop::collection::btree_map("[a-c]", prop::sample::select(values), 0..3)
}

fn with_attributes(mut fact: Fact, posted: Posted) -> Fact {
    if let Body::Transition(transition) = &mut fact.body {
        transition.metadata = Metadata::default().with_attributes(posted).unwrap();
    }
    fact
}

proptest! {
    /// The model applies the posts to a plain map in the order of their places.
    #[test]
    fn each_attribute_comes_from_the_latest_visible_transition_that_names_it(
        acts in acts_for_any_order(),
        posts in prop::collection::vec(posted(), 6),
        left in picks(),
        right in picks(),
    ) {
        let facts = Vec::from_iter(acts.iter().zip(facts(&acts)).map(|(act, fact)| match act {
            Act::Transition { id, .. } => with_attributes(fact, posts[usize::from(*id) % 6].clone()),
            Act::Tombstone | Act::Deletion => fact,
        }));
        let [replica, other] = [left, right].map(|picks| Replica::of(&arrivals(&facts, &picks)));
        prop_assert_eq!((&replica.projection, replica.token()), (&other.projection, other.token()));

        let mut in_order = Vec::from_iter(replica.facts());
        in_order.sort_by_key(|fact| fact.place());
        let mut model = Posted::new();
        for fact in in_order {
            match fact.transition() {
                Some(transition) => model.extend(transition.metadata.attributes_json()),
                None => model.clear(),
            }
        }
        model.retain(|_, value| !value.is_null());
        prop_assert_eq!(replica.projection.metadata().attributes_json(), model);
    }

    #[test]
    fn under_one_stamp_the_version_differs_exactly_if_the_attributes_do(one in posted(), other in posted()) {
        let plain = fact(0, &Act::Transition { id: 0, variant: 0, refs: Vec::new(), time: None });
        let [one, other] = [one, other].map(|posted| Replica::of(&[with_attributes(plain.clone(), posted)]));
        prop_assert_eq!(one.token() == other.token(), one.projection.metadata() == other.projection.metadata());
    }
}
