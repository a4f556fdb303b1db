//! Formats of the data directory.

use plimsoll_wire::record::v1;

use super::*;
use crate::engine::{Batch, Table};
use crate::format::{CURRENT, FormatError, OLDEST, PREVIOUS};
use crate::projection::layout;

pub(super) fn set_format(engine: &Memory, number: u64) {
    let mut batch = Batch::default();
    batch.put(Table::Meta, layout::FORMAT.to_vec(), v1::encode_number(number));
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
}

#[tokio::test]
async fn a_newer_format_is_refused() {
    let engine = Memory::new();
    Fixture::on(Arc::new(engine.clone())).close();
    set_format(&engine, CURRENT + 1);
    let fresh = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
    let (now, free) = (Arc::default(), Arc::default());
    let opened = Projections::open(Arc::new(engine), fresh, &options(&now, &free)).map(drop);
    assert!(matches!(opened, Err(FormatError::Newer { found }) if found == CURRENT + 1), "{opened:?}");
}

#[test]
fn a_format_from_before_the_first_release_is_refused_with_the_way_out() {
    let engine = Memory::new();
    Fixture::on(Arc::new(engine.clone())).close();
    for old in 1..OLDEST {
        set_format(&engine, old);
        let fresh = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
        let opened = Projections::open(Arc::new(engine.clone()), fresh, &options(&Arc::default(), &Arc::default()));
        let error = opened.unwrap_err();
        assert!(matches!(error, FormatError::Older { found } if found == old), "{error}");
        assert!(error.to_string().contains("`plimsoll migrate` of release 0.1.2"), "{error}");
    }
}

#[tokio::test]
async fn each_released_format_is_opened_and_only_labelling_changes_it() {
    let fresh = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
    for format in OLDEST..=CURRENT {
        let engine = Memory::new();
        let opened_format = || {
            let store = Fixture::on(Arc::new(engine.clone()));
            let format = store.projections.format().number();
            store.close();
            format
        };
        assert_eq!(opened_format(), CURRENT, "a new store");
        set_format(&engine, format);
        assert_eq!([opened_format(), opened_format()], [format; 2]);
        crate::format::prepare_for_writes(&engine, fresh).unwrap();
        assert_eq!(opened_format(), format.max(PREVIOUS));
    }
}

#[tokio::test]
async fn data_without_a_label_is_damaged() {
    let engine = Memory::new();
    let mut batch = Batch::default();
    batch.put(Table::Log, layout::log(1), vec![1]);
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
    let fresh = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
    let (now, free) = (Arc::default(), Arc::default());
    let opened = Projections::open(Arc::new(engine), fresh, &options(&now, &free)).map(drop);
    assert!(matches!(opened, Err(FormatError::Unlabelled)), "{opened:?}");
}
