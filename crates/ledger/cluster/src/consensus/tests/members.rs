//! Forming, joining and recovering a ledger, and changes of its membership.

use plimsoll_domain::digest::Digest;
use plimsoll_ledger_wire::record::TextPart;

use super::*;

/// This happens when its projections were set aside after a long absence.
#[tokio::test(start_paused = true)]
async fn a_node_with_a_new_id_keeps_its_seat() {
    let net = Net::default();
    let mut nodes = net.three().await;
    for (place, number) in [(0, 8), (1, 9), (2, 10)] {
        let renamed = nodes.remove(place);
        net.0.lock().unwrap().members.remove(&renamed.id);
        let engine = renamed.crash(&net).await;
        nodes.insert(place, net.start(number, engine, false).await);
        let is_known = |node: &Node| {
            let status = node.consensus.status().unwrap();
            status.state == LedgerState::Ready && status.voters.contains(&NodeId::new(number))
        };
        until("all know its name", || nodes.iter().all(is_known)).await;
    }
    nodes[0].put("spec", "text").await.unwrap();
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_single_node_with_a_new_id_keeps_its_ledger() {
    let net = Net::default();
    let node = net.start(1, Memory::new(), true).await;
    until("it leads", || node.leads()).await;
    node.put("spec", "text").await.unwrap();
    net.0.lock().unwrap().members.clear();
    let engine = node.crash(&net).await;
    let node = net.start(2, engine, false).await;
    until("it leads", || node.leads()).await;
    assert!(node.goal("spec").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_cluster_has_no_ledger_until_all_members_agree_to_one() {
    let net = Net::default();
    let mut nodes = Vec::new();
    for number in 1..=3 {
        nodes.push(net.start(number, Memory::new(), number > 1).await);
        // The others know each other from now on.
        assert!(number > 1 || nodes[0].consensus.status().unwrap().id.is_none());
        if number == 1 {
            net.0.lock().unwrap().members.insert(NodeId::new(2), Region::parse("us").unwrap());
        }
    }
    assert_eq!(nodes[0].put("spec", "text").await, Err(SubmitError::Unavailable(LedgerState::None)));
    net.cut(nodes[2].id);
    assert!(matches!(nodes[0].consensus.form().await, Err(FormError::NotAgreed(node)) if node == nodes[2].id));
    net.heal();
    sleep(Duration::from_secs(11)).await;
    let id = nodes[0].consensus.form().await.unwrap();
    assert!(matches!(nodes[1].consensus.form().await, Err(FormError::There(_) | FormError::NotAgreed(_))));
    until("all are of it", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
    assert!(nodes.iter().all(|node| node.consensus.status().unwrap().id == Some(id)));
    nodes[1].put("spec", "text").await.unwrap();
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_ledger_accepts_writes_only_once_it_has_three_voters() {
    let net = Net::default();
    let mut nodes = Vec::new();
    for number in 1..=3 {
        nodes.push(net.start(number, Memory::new(), false).await);
    }
    let early = async {
        while nodes[0].put("early", "text").await.is_err() {
            sleep(Duration::from_millis(5)).await;
        }
        nodes[0].consensus.status().unwrap().voters.len()
    };
    let (formed, voters) = tokio::join!(nodes[0].consensus.form(), early);
    formed.unwrap();
    assert_eq!(voters, 3, "the first write waits for all voters");
    let dead = nodes.remove(nodes.iter().position(Node::leads).unwrap());
    dead.crash(&net).await;
    nodes[0].put("later", "text").await.unwrap();
    assert!(nodes.iter().all(|node| node.goal("early").is_some()));
}

/// This happens when an operator's connection is lost, or another member has a seat already.
#[tokio::test(start_paused = true)]
async fn a_cancelled_form_request_leaves_no_half_formed_ledger() {
    for millis in 0..8 {
        let net = Net::default();
        net.0.lock().unwrap().members = BTreeMap::from([(NodeId::new(2), Region::parse("us").unwrap())]);
        let nodes = [net.start(1, Memory::new(), false).await, net.start(2, Memory::new(), false).await];
        drop(timeout(Duration::from_millis(millis), nodes[0].consensus.form()).await);
        sleep(Duration::from_secs(20)).await;
        let formed = nodes[1].consensus.form().await;
        assert!(matches!(formed, Ok(_) | Err(FormError::There(_))), "{millis} ms: {formed:?}");
        until("both are of it", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
        nodes[1].put("spec", "text").await.unwrap();
        agree(&nodes).await;
    }
}

/// This happens when it first started without knowing the other members.
#[tokio::test(start_paused = true)]
async fn a_node_discards_its_own_empty_ledger_to_join_another() {
    let net = Net::default();
    let mut nodes = vec![net.start(1, Memory::new(), true).await];
    nodes[0].put("spec", "text").await.unwrap();
    for number in 2..=3 {
        let others = std::mem::take(&mut net.0.lock().unwrap().members);
        let late = net.start(number, Memory::new(), true).await;
        until("it has a ledger", || late.leads()).await;
        net.0.lock().unwrap().members.extend(others);
        nodes.push(late);
    }
    until("three vote", || nodes.iter().all(|node| node.consensus.status().unwrap().voters.len() == 3)).await;
    assert!(nodes.iter().all(|node| node.goal("spec").is_some()));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn two_non_empty_ledgers_stay_separate_and_report_each_other() {
    let net = Net::default();
    let first = net.start(1, Memory::new(), true).await;
    first.put("spec", "one").await.unwrap();
    let others = std::mem::take(&mut net.0.lock().unwrap().members);
    let second = net.start(2, Memory::new(), true).await;
    second.put("spec", "other").await.unwrap();
    net.0.lock().unwrap().members.extend(others);
    let ledger = |node: &Node| node.consensus.status().unwrap();
    until("both know", || ledger(&first).other == ledger(&second).id && ledger(&second).other == ledger(&first).id)
        .await;
    first.put("later", "one").await.unwrap();
    second.put("later", "other").await.unwrap();
}

/// Two that leave one after the other would take the majority with them.
#[tokio::test(start_paused = true)]
async fn a_node_leaves_once_it_does_not_vote() {
    let net = Net::default();
    let mut nodes = net.three().await;
    while nodes.len() > 1 {
        let leaving = nodes.remove(0);
        net.0.lock().unwrap().leaving.insert(leaving.id);
        timeout(PATIENCE, leaving.consensus.wait_until_replaced()).await.unwrap();
        leaving.crash(&net).await;
        nodes[0].put(&format!("spec-{}", nodes.len()), "text").await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_ledger_goes_on_when_its_majority_is_lost() {
    let net = Net::default();
    let mut nodes = net.three().await;
    nodes.push(net.start(4, Memory::new(), false).await);
    nodes[0].put("spec", "text").await.unwrap();
    agree(&nodes).await;
    let before = nodes[0].consensus.status().unwrap();
    assert!(matches!(nodes[0].consensus.recover().await, Err(RecoverError::HasMajority)));
    let votes = |node: &Node| before.voters.contains(&node.id);
    for _ in 0..2 {
        let lost = nodes.remove(nodes.iter().position(votes).unwrap());
        net.0.lock().unwrap().members.remove(&lost.id);
        lost.crash(&net).await;
    }
    until("it says so", || nodes.iter().all(|node| node.state() == LedgerState::NoMajority)).await;
    let id = match tokio::join!(nodes[1].consensus.recover(), nodes[1].consensus.recover()) {
        (Ok(id), Err(_)) | (Err(_), Ok(id)) => id,
        both => panic!("exactly one of two concurrent recoveries succeeds: {both:?}"),
    };
    assert_ne!(Some(id), before.id);
    let is_of_it = |node: &Node| node.state() == LedgerState::Ready && node.consensus.status().unwrap().id == Some(id);
    until("the other one joins it", || nodes.iter().all(is_of_it)).await;
    nodes[0].put("later", "text").await.unwrap();
    nodes.push(net.start(5, Memory::new(), false).await);
    until("three vote", || nodes.iter().all(|node| node.consensus.status().unwrap().voters.len() == 3)).await;
    assert!(nodes.iter().all(|node| node.goal("spec").is_some() && node.goal("later").is_some()));
    agree(&nodes).await;
}

/// One had begun to follow the ledger anew: it has all events, and nothing of the log.
#[tokio::test(start_paused = true)]
async fn a_ledger_is_recovered_with_the_events_of_all_survivors() {
    let net = Net::default();
    let (mut leading, mut others): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let (behind, lost) = (others.remove(0), [others.remove(0), leading.remove(0)]);
    let anew = net.start(4, Memory::new(), false).await;
    until("it follows", || anew.goal("first").is_some()).await;
    net.cut(behind.id);
    lost[1].put("late", "text").await.unwrap();
    until("it has come", || anew.goal("late").is_some()).await;
    for lost in lost {
        net.0.lock().unwrap().members.remove(&lost.id);
        lost.crash(&net).await;
    }
    anew.consensus.shared.disk.write(|writer| writer.truncate(0)).await.unwrap();
    net.heal();
    until("they say so", || [&behind, &anew].iter().all(|node| node.state() == LedgerState::NoMajority)).await;
    assert!(matches!(anew.consensus.recover().await, Err(RecoverError::Elsewhere(_))));
    assert_eq!(behind.goal("late"), None);
    behind.consensus.recover().await.unwrap();
    assert!(behind.goal("late").is_some());
    until("the other one joins it", || anew.state() == LedgerState::Ready).await;
    anew.put("later", "text").await.unwrap();
    agree(&[behind, anew]).await;
}

/// Its extra entries exist nowhere else, no matter how far the new ledger has grown.
#[tokio::test(start_paused = true)]
async fn a_replica_ahead_of_the_recovered_ledger_keeps_its_extra_entries() {
    let net = Net::default();
    let (leading, mut others): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let (behind, ahead) = (others.remove(0), others.remove(0));
    net.cut(behind.id);
    ahead.put("late", "text").await.unwrap();
    let (number, engine) = (ahead.id.number(), ahead.crash(&net).await);
    for lost in leading {
        net.0.lock().unwrap().members.remove(&lost.id);
        lost.crash(&net).await;
    }
    net.heal();
    until("it says so", || behind.state() == LedgerState::NoMajority).await;
    behind.consensus.recover().await.unwrap();
    let joined = net.start(4, Memory::new(), false).await;
    for round in 0..20 {
        behind.put(&format!("later-{round}"), "text").await.unwrap();
    }
    let former = |node: &Node| node.consensus.ledger().former().unwrap();
    until("it learns the former ledgers", || former(&joined) == former(&behind) && !former(&joined).is_empty()).await;
    let ahead = net.start(number, engine, false).await;
    until("it says so", || ahead.consensus.status().unwrap().other == behind.consensus.status().unwrap().id).await;
    sleep(Duration::from_secs(60)).await;
    // The entry is in the log, but there is no leader to commit it.
    ahead.consensus.recover().await.unwrap();
    assert!(ahead.goal("late").is_some());
    agree(&[behind, joined]).await;
}

/// An operator may mistake a partition for a loss.
#[tokio::test(start_paused = true)]
async fn a_ledger_that_has_its_majority_outlives_a_recovery_elsewhere() {
    let net = Net::default();
    let mut nodes = net.three().await;
    let apart = nodes.remove(nodes.iter().position(|node| !node.leads()).unwrap());
    net.cut(apart.id);
    until("the isolated node reports no quorum", || apart.state() == LedgerState::NoMajority).await;
    apart.consensus.recover().await.unwrap();
    nodes[0].put("later", "text").await.unwrap();
    net.heal();
    let leader = nodes.remove(nodes.iter().position(Node::leads).unwrap());
    let number = leader.id.number();
    let engine = leader.crash(&net).await;
    sleep(Duration::from_secs(20)).await;
    nodes.push(net.start(number, engine, false).await);
    until("they write again", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
    nodes[0].put("latest", "text").await.unwrap();
    agree(&nodes).await;
    assert!(nodes.iter().all(|node| node.goal("later").is_some()));
    assert_eq!(nodes[0].consensus.status().unwrap().other, apart.consensus.status().unwrap().id, "both are told");
}

/// The event that refers to the text may be in the log after the snapshot.
#[tokio::test(start_paused = true)]
async fn a_snapshot_includes_long_texts_that_no_event_refers_to_yet() {
    let log_kept = small_or_long(20, LedgerDisk::LOG_KEPT);
    let net = Net::keeping(log_kept);
    let mut nodes = vec![net.start(1, Memory::new(), true).await];
    let text = "0123456789abcdef".repeat(16 << 10);
    let parts = |text: &str| -> Vec<TextPart> {
        let digest = Digest::of(text.as_bytes());
        let part = |(number, bytes): (usize, &[u8])| TextPart {
            tenant: acme(),
            text: digest,
            offset: number as u64 * 1_000,
            bytes: bytes.to_vec(),
        };
        text.as_bytes().chunks(1_000).enumerate().map(part).collect()
    };
    let brought = parts(&text);
    let shared = &nodes[0].consensus.shared;
    shared.disk.write(move |writer| writer.import_events(&acme(), &brought, Vec::new())).await.unwrap();
    for number in 0..log_kept * 3 {
        nodes[0].put(&format!("spec-{number}"), "text").await.unwrap();
    }
    nodes.push(net.start(2, Memory::new(), false).await);
    until("it is there", || nodes[1].state() == LedgerState::Ready).await;
    // The text is known, so the event comes alone.
    nodes[0].put("long", &text).await.unwrap();
    agree(&nodes).await;
    let long = nodes[1].goal("long").unwrap();
    assert_eq!(*nodes[1].consensus.ledger().text(&acme(), &long).unwrap(), *text);
}

#[tokio::test(start_paused = true)]
async fn members_without_a_ledger_rarely_ask_each_other_and_still_join_at_once() {
    let net = Net::default();
    net.0.lock().unwrap().members = BTreeMap::from([(NodeId::new(2), Region::parse("us").unwrap())]);
    let nodes = [net.start(1, Memory::new(), false).await, net.start(2, Memory::new(), false).await];
    sleep(Duration::from_secs(62)).await;
    let questions = net.0.lock().unwrap().questions;
    assert!(questions <= 16, "{questions}");

    let begun = Instant::now();
    nodes[0].consensus.form().await.unwrap();
    assert!(nodes.iter().all(|node| node.state() == LedgerState::Ready));
    assert!(begun.elapsed() < Duration::from_secs(4), "it took {:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_ledger_asks_a_new_member_at_once() {
    let net = Net::default();
    let waiting = net.start(2, Memory::new(), false).await;
    sleep(Duration::from_secs(2)).await;
    let others = std::mem::take(&mut net.0.lock().unwrap().members);
    let _founder = net.start(1, Memory::new(), true).await;
    net.0.lock().unwrap().members.extend(others);
    sleep(Duration::from_secs(2)).await;
    assert!(waiting.consensus.shared.seat.get().is_some());
}
