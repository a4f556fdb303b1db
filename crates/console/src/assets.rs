//! The stylesheet, the script and the icon, out of the binary.

use axum::response::{IntoResponse as _, Response};
use http::{Uri, header};

use crate::form::Form;
use crate::links::Url;

#[derive(Clone, Copy)]
pub(crate) struct Asset {
    pub(crate) path: &'static str,
    media_type: &'static str,
    text: &'static str,
}

pub(crate) const STYLE: Asset =
    Asset { path: "/console/style.css", media_type: "text/css; charset=utf-8", text: include_str!("assets/style.css") };
pub(crate) const SCRIPT: Asset = Asset {
    path: "/console/console.js",
    media_type: "text/javascript; charset=utf-8",
    text: include_str!("assets/console.js"),
};
pub(crate) const ICON: Asset =
    Asset { path: "/console/icon.svg", media_type: "image/svg+xml", text: include_str!("assets/icon.svg") };

pub(crate) const ALL: [Asset; 3] = [STYLE, SCRIPT, ICON];

/// The icons, which are part of each page.
pub(crate) const SPRITE: &str = include_str!("assets/sprite.html");

impl Asset {
    /// The address has a hash of the content, so that browsers can keep it for good.
    pub(crate) fn url(self) -> Url {
        Url::new(self.path).with("v", self.version())
    }

    pub(crate) fn response(self, uri: &Uri) -> Response {
        // During an upgrade, a balancer may bring the request for another version here.
        let is_wanted = Form::parse(uri.query().unwrap_or_default()).get("v") == Some(&self.version());
        let caching = if is_wanted { "public, max-age=31536000, immutable" } else { "no-store" };
        ([(header::CONTENT_TYPE, self.media_type), (header::CACHE_CONTROL, caching)], self.text).into_response()
    }

    fn version(self) -> String {
        format!("{:.12}", blake3::hash(self.text.as_bytes()).to_hex())
    }
}
