//! One package: how to get it, how long it is kept, where it came from, and its files.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{Package, PackageFilePage, PackageProvenance};

use crate::api::Read;
use crate::context::{Context, date};
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

const FILE_ROWS: usize = 100;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let id = context.query.get("id").unwrap_or_default();
    let Some(package) = context.api.find::<Package>(Url::new("/packages").id(id)).await? else {
        let help = html! { "It has expired, was deleted, or never existed. " a href=(links::PACKAGES) { "Look through the packages" } };
        return Ok(Page::not_found(&format!("Package {id}"), "There is no such package.", &help));
    };
    let below = |path| Url::new("/packages").id(&package.id).path(path);
    let PackageProvenance { provenance } = context.api.get(below("/provenance")).await?;
    let files = below("/files").with("limit", FILE_ROWS).with_some("page", context.query.get("page"));
    let files: PackageFilePage = context.api.get(files).await?;
    let main = html! {
        header.head {
            p.soft { (parts::link(&Url::new(links::PACKAGES).with("producer", &package.producer), &package.producer)) }
            h1 { bdi { (package.name) } }
            p.lead {
                "Made " (context.ago(&package.created_at)) " from " (parts::subject(&package.subject)) ". "
                @if package.manifest_digest.is_some() { "It cannot change." } @else { "It is not finalized, so files may still be added." }
            }
        }
        ol.rows {
            @if let Some(digest) = &package.manifest_digest { (ways_to_get(&package, digest)) }
            li { h2.what { "Kept" } p.fact { (retention(&package)) } }
            @for (what, texts) in [("Provenance", &provenance), ("Metadata", &package.metadata)] {
                @if !texts.is_empty() {
                    li {
                        h2.what { (what) }
                        div.fact { @for (name, text) in texts { p { bdi.soft { (name) } " " (parts::external(text, text)) } } }
                    }
                }
            }
        }
        section {
            h2 { (words::count(package.file_count, "file")) ", " (words::size(package.byte_count)) }
            ol.rows.close {
                @for file in &files.items {
                    li {
                        span.what { (words::size(file.size)) } " "
                        span.digest { (parts::digest(&file.content_address, &file.relative_path)) }
                        p.fact { (parts::link(&Url::new(links::DOWNLOAD).with("file", &file.id), &file.relative_path)) }
                    }
                }
            }
            (parts::more(links::package(&package.id), files.next.as_deref(), "More files"))
        }
    };
    Ok(Page::new(&package.name, main))
}

fn ways_to_get(package: &Package, digest: &str) -> Markup {
    // The command is pasted into a shell, so it has the user's name only if that is a plain word.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let name = &package.name;
    let folder = if name.bytes().all(is_plain) && !name.starts_with(['-', '.']) { name } else { &package.id };
    html! {
        li { h2.what { "Pull it" } p.fact.command { (parts::command(&format!("plimsoll packages pull {digest} {folder}"), "the command")) } }
        li {
            h2.what { "Download it" }
            p.fact { (parts::link(&Url::new(links::DOWNLOAD).with("package", &package.id), &format!("{name}.tar"))) }
        }
        li { h2.what { "Digest" } p.fact.command { (parts::command(digest, "the digest")) } }
    }
}

fn retention(Package { retention, retention_class, .. }: &Package) -> Markup {
    html! {
        @match &retention.expires_at {
            Some(time) => { "Until " (date(time)) },
            None => "Forever",
        }
        ", as " bdi { (retention_class) }
        @if let Some(reason) = &retention.hold { ". It is on hold, and does not expire: " bdi { (reason) } }
    }
}
