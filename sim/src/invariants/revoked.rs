//! A revocation is final (*Revoked*).
//!
//! - A node that has confirmed a revocation, or has answered that a token was revoked, never accepts that token again.
//! - After the calm, all nodes accept the valid tokens and refuse the revoked ones.
//!
//! Knowledge belongs to a store. It has to survive crashes, but not a disk that is wiped or put back.

use crate::history::Store;
use crate::history::tokens::{Reception, Token};

/// One cause usually affects many tokens.
const REPORTED_MAX: usize = 10;

pub(crate) fn broken(tokens: &[Token]) -> Vec<String> {
    tokens.iter().filter_map(accepted_again).chain(tokens.iter().filter_map(unsettled)).take(REPORTED_MAX).collect()
}

fn accepted_again(token: &Token) -> Option<String> {
    token.revoked_since.iter().find_map(|(store, since)| {
        let accepted = token.last_accepted.get(store).filter(|accepted| *accepted > since)?;
        Some(format!("n{} knew at {since:?} that {} was revoked, and accepted it at {accepted:?}", store.0, token.id))
    })
}

/// What is wrong with the answers after the calm.
pub(crate) fn unsettled(token: &Token) -> Option<String> {
    let survives = |store: &Store| token.in_the_end.contains_key(store);
    let is_revoked = token.may_be_revoked && token.revoked_since.keys().any(survives);
    let is_held = token.created_in.iter().chain(token.last_accepted.keys()).any(survives);
    let allowed: &[Reception] = match (is_held, is_revoked) {
        (true, false) => &[Reception::Accepted],
        (true, true) => &[Reception::Revoked],
        // The token was lost with all disks that had it.
        (false, _) => &[Reception::Revoked, Reception::Unknown],
    };
    let ((node, _), reception) = token.in_the_end.iter().find(|(_, reception)| !allowed.contains(reception))?;
    Some(format!("after the calm, the token {} is {reception:?} at n{node}, and should be {:?}", token.id, allowed[0]))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::history::tokens::Reception::{Accepted, Revoked, Unavailable, Unknown};

    fn valid() -> Token {
        Token { id: "t".to_owned(), created_in: [(1, 0)].into(), ..Token::default() }
    }

    /// The second node has known of the revocation since second 5.
    fn revoked() -> Token {
        Token { may_be_revoked: true, revoked_since: [((2, 0), Duration::from_secs(5))].into(), ..valid() }
    }

    fn accepted(store: Store, second: u64) -> Vec<String> {
        broken(&[Token { last_accepted: [(store, Duration::from_secs(second))].into(), ..revoked() }])
    }

    fn ends(token: Token, answers: [(Store, Reception); 2]) -> Vec<String> {
        broken(&[Token { in_the_end: answers.into(), ..token }])
    }

    #[test]
    fn a_node_that_forgets_a_revocation_is_found() {
        assert_eq!(accepted((2, 0), 6), ["n2 knew at 5s that t was revoked, and accepted it at 6s"]);
    }

    #[test]
    fn a_store_that_does_not_know_of_the_revocation_may_accept_the_token() {
        assert_eq!(accepted((2, 0), 4), [""; 0], "an earlier request");
        assert_eq!(accepted((1, 0), 6), [""; 0], "a node that is cut off");
        assert_eq!(accepted((2, 1), 6), [""; 0], "a disk that was put back");
    }

    #[test]
    fn tokens_and_revocations_must_reach_all_nodes() {
        assert_eq!(ends(valid(), [((1, 0), Accepted), ((2, 0), Accepted)]), [""; 0]);
        assert_eq!(ends(revoked(), [((1, 0), Revoked), ((2, 0), Revoked)]), [""; 0]);
        for wrong in [Revoked, Unknown, Unavailable] {
            assert_eq!(ends(valid(), [((1, 0), Accepted), ((2, 0), wrong)]).len(), 1);
        }
        assert_eq!(
            ends(revoked(), [((1, 0), Accepted), ((2, 0), Revoked)]),
            ["after the calm, the token t is Accepted at n1, and should be Revoked"]
        );
    }

    #[test]
    fn a_token_or_a_revocation_may_be_lost_with_its_only_disk() {
        assert_eq!(ends(valid(), [((1, 1), Unknown), ((2, 0), Unknown)]), [""; 0]);
        assert_eq!(ends(revoked(), [((1, 0), Accepted), ((2, 1), Accepted)]), [""; 0]);
    }
}
