use super::super::moves::{Versions, moves_of};
use super::*;

/// A path and its text.
type File<'a> = (&'a str, &'a str);

/// The number of moves in a commit in which git sees these.
fn count_moves(pairs: &[(File<'_>, File<'_>)]) -> usize {
    count_moves_if(true, pairs)
}

fn count_moves_if(is_paired_by_git: bool, pairs: &[(File<'_>, File<'_>)]) -> usize {
    let read = |(path, text): File<'_>| Document::read(text.as_bytes(), Format::of(path.as_bytes()), &Field::status());
    let documents: Vec<_> = pairs.iter().map(|(old, new)| (read(*old), read(*new))).collect();
    let mut commit = commits(&[(1, "other=draft")]).remove(0);
    let mut before = Versions::new();
    let mut after = Versions::new();
    for (((from, _), (to, _)), (old, new)) in pairs.iter().zip(&documents) {
        before.insert(from.as_bytes(), old);
        after.insert(to.as_bytes(), new);
        let written = commit.changes[0].clone();
        commit.changes.push(FileChange { path: (*from).into(), blob: None, ..written.clone() });
        commit.changes.push(FileChange {
            path: (*to).into(),
            is_added: true,
            moved_from: is_paired_by_git.then(|| (*from).into()),
            ..written
        });
    }
    moves_of(&commit, &before, &after).len()
}

#[test]
fn documents_that_only_share_a_template_are_no_move() {
    for pair in [
        (("1-cart.md", "id: 1\ntitle: Add a cart"), ("2-mail.md", "id: 2\ntitle: Add mail")),
        (("cart/spec.md", "# Feature Specification\nKeep it"), ("mail/spec.md", "# Feature Specification\nSend it")),
        (("cart.md", "# Änderungsantrag\nKeep it"), ("mail.md", "# Änderungsantrag\nSend it")),
        (("1-cart/tasks.md", "- [x] Keep it\n- [x] Test"), ("1-mail/tasks.md", "- [ ] Send it\n- [ ] Test")),
        (("20260309-cart.md", "# Cart\nKeep it"), ("20260309-mail.md", "# Mail\nSend it")),
        (("cart.md", "# Cart\nFill this in"), ("mail.md", "# Mail\nFill this in")),
        (("1-node.md", "# Move to Node 20"), ("2-node.md", "# Move to Node 22")),
        (("auth.md", "# Admin login\nKeep it"), ("mobile/auth.md", "# Fingerprint unlock\nSend it")),
        (("0004-cart.md", "# 4. Cart\nKeep it"), ("0004-mail.md", "# 4. Mail\nSend it")),
        (("0004-cartitem.md", "# CartItem\nKeep it"), ("0004-mailqueue.md", "# MailQueue\nSend it")),
        (("phase-1.md", "# Phase 1\nKeep it"), ("phase-2.md", "# Phase 2\nSend it")),
        (("cart/pitch.md", "# Cart\nKeep it"), ("mail/pitch.md", "# Mail\nSend it")),
    ] {
        assert_eq!(count_moves(&[pair]), 0, "{pair:?}");
    }
}

#[test]
fn a_move_keeps_the_id_the_name_the_title_or_the_text() {
    for pair in [
        (("cart.md", "id: 1\ntitle: Cart\n\nOld"), ("basket.md", "id: 1\ntitle: Basket\n\nNew")),
        (("0004-cart.md", "# 4. Cart\nOld"), ("0004-basket.md", "# 4. Basket\nOld\nNew")),
        (("0004-cartitem.md", "# CartItem\nOld"), ("0004-cartline.md", "# CartLine\nNew")),
        (("NNNN-cart.md", "# Carts\nOld"), ("0004-keep-cart.md", "# Keep it\nNew")),
        (("4-cart.md", "id: 4\ntitle: Cart\n\nOld"), ("5-cart.md", "id: 5\ntitle: Cart\n\nNew")),
        (("cart/spec.md", "Old"), ("archive/2026-03-09-cart/spec.md", "New")),
        (("cart/tasks.md", "- [ ] Keep it"), ("basket/tasks.md", "- [x] Keep it\n- [ ] Test")),
    ] {
        assert_eq!(count_moves(&[pair]), 1, "{pair:?}");
    }
}

#[test]
fn a_task_list_moves_with_its_spec() {
    let spec = (("cart/spec.md", "# Keep the cart\nOld"), ("basket/spec.md", "# Keep the cart\nNew"));
    assert_eq!(count_moves(&[spec, (("cart/tasks.md", "- [ ] Old"), ("basket/tasks.md", "- [ ] New"))]), 2);
}

#[test]
fn a_false_move_of_an_earlier_release_is_corrected_once() {
    let steps = [(1, "1-cart=draft/Cart"), (5, "1-cart>2-mail=draft/Mail")];
    let mut as_move = whole(&steps);
    as_move.commits[1].changes[1].blob = Some(BlobId("draft/Cart".to_owned()));
    let mut store = Store::after(&[as_move]);
    assert_eq!(store.shown(), "2-mail=draft@1");
    assert_eq!(whole(&steps).on(&mut store).1, []);
    assert_eq!(store.shown(), "1-cart=removed@5 2-mail=draft@5");
    assert_eq!(whole(&steps).on(&mut store).0, 0);
}

#[test]
fn a_shared_part_of_the_name_is_no_move_if_the_titles_differ() {
    for (from, to) in [
        ("1-2-cart.md", "1-3-mail.md"),
        ("sprint-3-cart.md", "sprint-3-mail.md"),
        ("2024-cart.md", "2024-mail.md"),
        ("cart/security-review.md", "mail/security-review.md"),
    ] {
        for new in ["# Mail\nSend it", "# Mail\nFill this in"] {
            assert_eq!(count_moves(&[((from, "# Cart\nFill this in"), (to, new))]), 0, "{from} {new}");
        }
    }
    let upgrades = (("upgrade-node-20.md", "# Move to Node 20"), ("upgrade-node-22.md", "# Move to Node 22"));
    assert_eq!(count_moves(&[upgrades]), 0);
}

#[test]
fn a_name_that_gains_a_date_is_a_move_wherever_it_goes() {
    for pair in [
        (("active/sso.md", "# Single sign-on\nOld"), ("archive/2026-03-09-sso.md", "# Single sign-on\nNew")),
        (("cart/tasks.md", "- [ ] a"), ("2026-03-09-cart/tasks.md", "- [x] a")),
        (("active/cart/tasks.md", "- [ ] a"), ("archive/2026-03-09-cart/tasks.md", "- [x] a")),
    ] {
        for is_paired in [true, false] {
            assert_eq!(count_moves_if(is_paired, &[pair]), 1, "{pair:?}");
        }
    }
}

#[test]
fn a_document_that_keeps_its_name_and_text_may_reword_its_title() {
    for (old, new) in
        [("Caching in Postgres", "Caching in PostgreSQL"), ("Proposed page caching", "Shared page caching")]
    {
        let [old, new] = [old, new].map(|title| format!("# {title}\nPages are slow.\nKeep them for a minute."));
        assert_eq!(count_moves(&[(("proposed/caching.md", &old), ("accepted/caching.md", &new))]), 1, "{new}");
    }
}

#[test]
fn a_document_whose_id_changes_has_moved() {
    let body = "Carts are lost.\nWe keep them.\nThey expire.\nGuests have none.\nPrices may change.\n";
    let text = |head: &str, tail: &str| format!("{head}\n{body}{tail}");
    let with_id = |id: &str, title: &str| format!("---\nid: {id}\ntitle: {title}\n---");
    for (from, old, to, new) in [
        ("ADR-004.md", text("# ADR 4: Cart", "See one."), "ADR-007.md", text("# ADR 7: Cart", "See two.")),
        ("0004-a.md", text("# Decision Record 4: Cart", ""), "0007-a.md", text("# Decision Record 7: Cart", "")),
        (
            "web-4.md",
            text(&with_id("WEB-4", "WEB-4 Cart"), ""),
            "shop-9.md",
            text(&with_id("SHOP-9", "SHOP-9 Cart"), ""),
        ),
        ("basket.md", text(&with_id("basket", "Cart"), ""), "trolley.md", text(&with_id("trolley", "Cart"), "")),
    ] {
        assert_eq!(count_moves(&[((from, &old), (to, &new))]), 1, "{from}");
    }
}

#[test]
fn an_archive_may_put_a_date_before_a_name_that_has_one() {
    for to in ["changes/archive/2026-03-09-2026-01-05-cart/tasks.md", "changes/2026-03-09-2026-01-05-cart/tasks.md"] {
        let pair = (("changes/2026-01-05-cart/tasks.md", "- [ ] Keep it"), (to, "- [x] Keep them"));
        assert_eq!(count_moves_if(false, &[pair]), 1, "{to}");
    }
}
