//! Whether the other nodes have the same version of an artifact. It asks them, so the page of the artifact loads it apart.

use maud::html;
use plimsoll_domain::projection::Token;
use plimsoll_server::http::brief_reads::briefly;
use plimsoll_wire::http::v1::Explanation;

use super::artifact;
use crate::api::Read;
use crate::context::Context;
use crate::page::Page;
use crate::{links, parts};

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let id = context.query.get("id").unwrap_or_default();
    let Explanation { mut members, committed_version: here, .. } =
        briefly(context.api.get(artifact::api_url(id).path("/explanation"))).await?;
    members.sort_by(|one, other| one.region.cmp(&other.region));
    let now = html! { span.when { "now" } " " };
    let main = html! {
        header.head { p.soft { (parts::link(&links::artifact(id), id)) } h1 { "In each region" } }
        ol.rows {
            li {
                h2.what { "Regions" }
                ol.lines #part {
                    li { (now) span.where { (context.nodes.region) } " " span.fact { "this node" } }
                    @for member in &members {
                        li data-key=(member.node_id) {
                            (now) span.where { (member.region) } " "
                            @match (member.same, &member.committed_version) {
                                (Some(true), _) => span.fact { "has the same version" },
                                (Some(false), Some(there)) => span.fact.odd { "has " (compared(there, &here)) " version" },
                                (Some(false), None) => span.fact.odd { "does not have it" },
                                (None, _) => span.fact.odd { "does not answer" },
                            }
                        }
                    }
                }
            }
        }
    };
    Ok(Page::new(id, main))
}

fn compared(there: &str, here: &str) -> &'static str {
    match (Token::parse(there), Token::parse(here)) {
        (Ok(there), Ok(here)) if there.is_older_than(here) => "an older",
        (Ok(there), Ok(here)) if here.is_older_than(there) => "a newer",
        _ => "another",
    }
}
