//! Commands that reach the leader after their sender has tried again.

use super::*;

impl Net {
    fn hold_next_commands(&self) {
        self.0.lock().unwrap().holds_commands = true;
    }

    async fn deliver_held_commands(&self) {
        let (sender, target, question) = self.0.lock().unwrap().held.take().unwrap();
        let target = self.0.lock().unwrap().nodes[&target].clone();
        target.answer(sender, question).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_is_not_refused_while_an_earlier_attempt_may_still_succeed() {
    for key in [None, Some("create")] {
        let net = Net::default();
        let nodes = net.by_role().await;
        net.hold_next_commands();
        assert_eq!(nodes[1].put_with(key, "first", "late", Expected::Absent).await, Err(SubmitError::OutcomeUnknown));
        nodes[0].retire("first").await.unwrap();
        net.deliver_held_commands().await;
        assert_eq!(nodes[0].goal("first"), Some(Text::Within("late".into())), "so a refusal would have been wrong");
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_that_changes_nothing_is_done_only_if_its_key_stops_the_earlier_attempt() {
    for (key, is_final) in [(None, false), (Some("again"), true)] {
        let net = Net::default();
        let nodes = net.by_role().await;
        net.hold_next_commands();
        assert_eq!(nodes[1].put_with(key, "first", "text", Expected::Present).await.is_ok(), is_final);
        nodes[0].put_with(None, "first", "newer", Expected::Present).await.unwrap();
        net.deliver_held_commands().await;
        assert_eq!(nodes[0].goal("first") == Some(Text::Within("newer".into())), is_final);
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_that_succeeds_makes_the_earlier_attempt_void() {
    let net = Net::default();
    let nodes = net.by_role().await;
    net.hold_next_commands();
    nodes[1].put_with(None, "first", "late", Expected::Present).await.unwrap();
    nodes[0].put_with(None, "first", "newer", Expected::Present).await.unwrap();
    net.deliver_held_commands().await;
    assert_eq!(nodes[0].goal("first"), Some(Text::Within("newer".into())));
}

#[tokio::test(start_paused = true)]
async fn reads_catch_up_first_after_another_member_has_written_for_this_node() {
    let net = Net::default();
    let nodes = net.by_role().await;
    net.cut(nodes[1].id);
    nodes[0].put("spec", "text").await.unwrap();
    nodes[1].consensus.note_write_elsewhere();
    assert_eq!(nodes[1].consensus.prepare_read(false).await, Err(SubmitError::NoMajority));
    net.heal();
    nodes[1].consensus.prepare_read(false).await.unwrap();
    assert!(nodes[1].goal("spec").is_some() && !nodes[1].consensus.reads_may_go_back());
}
