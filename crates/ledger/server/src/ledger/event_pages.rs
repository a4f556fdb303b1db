//! The pages of a list that goes by events. After a restore, the number of a lost event is that of another one.

use plimsoll_ledger_domain::{Epochs, Sequence};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::page::{self, List, Paging};

/// The event of the item before the page that is asked for.
pub(crate) fn after_event(paging: &Paging, list: List, epochs: &Epochs) -> Result<Option<Sequence>, ApiError> {
    let number = paging.after_number(list, |number| epochs.floor_at(Sequence::new(number)))?;
    Ok(number.map(Sequence::new))
}

/// The page after the item of this event.
pub(crate) fn encode_event(list: List, event: Sequence, epochs: &Epochs) -> String {
    page::encode_numbered(list, event.number(), epochs.floor_at(event))
}

#[cfg(test)]
mod tests {
    use axum::extract::FromRequestParts as _;
    use plimsoll_domain::id::LedgerId;
    use plimsoll_ledger_domain::Epoch;
    use plimsoll_server::http::extract::Query;
    use plimsoll_wire::problem::Kind;

    use super::*;

    const LIST: List = List::with_letter(0x78);

    #[tokio::test]
    async fn the_page_of_an_event_that_a_restore_has_lost_is_gone() {
        let restored = Epochs(vec![Epoch { ledger: LedgerId::new(1), first: Sequence::new(5), floor: 1_000 }]);
        let read = async |number, given_in: &Epochs| {
            let page = encode_event(LIST, Sequence::new(number), given_in);
            let (mut head, ()) = http::Request::get(format!("/?page={page}")).body(()).unwrap().into_parts();
            let Query(paging) = Query::<Paging>::from_request_parts(&mut head, &()).await.unwrap();
            after_event(&paging, LIST, &restored).map_err(|error| error.kind())
        };
        assert_eq!(read(4, &Epochs::default()).await, Ok(Some(Sequence::new(4))));
        assert_eq!(read(6, &Epochs::default()).await, Err(Kind::PositionGone));
        assert_eq!(read(6, &restored).await, Ok(Some(Sequence::new(6))));
    }
}
