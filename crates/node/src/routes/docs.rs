//! The description as a file, `/openapi.json`, and as pages to read and try, `/docs`.
//!
//! The pages are Swagger UI, out of the binary: they load nothing from elsewhere, and the policy they are sent with
//! would not let them. No token is needed to read how the API works.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::Read as _;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::response::{IntoResponse, Redirect};
use axum::routing::get;
use bytes::Bytes;
use flate2::bufread::DeflateDecoder;
use http::{HeaderValue, Uri, header};
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;
use rawzip::{CompressionMethod, ZipArchive};
use utoipa_swagger_ui_vendored::SWAGGER_UI_VENDORED;

/// Swagger UI sets styles in its elements and draws with images it carries inline.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self'; \
     base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

/// Starts Swagger UI. By default, it would ask a service on the Internet whether the description is valid.
const INITIALIZER: &str = r##"window.onload = () => SwaggerUIBundle({
  "url": "/openapi.json",
  "validatorUrl": "none",
  "tryItOutEnabled": true,
  "deepLinking": true,
  "dom_id": "#swagger-ui",
  "layout": "StandaloneLayout",
  "presets": [SwaggerUIBundle.presets.apis, SwaggerUIStandalonePreset],
  "plugins": [SwaggerUIBundle.plugins.DownloadUrl],
});
"##;

/// The files of Swagger UI that its page loads, with their media types.
const MEDIA_TYPES: [(&str, &str); 7] = [
    ("index.html", "text/html"),
    ("index.css", "text/css"),
    ("swagger-ui.css", "text/css"),
    ("swagger-ui-bundle.js", "text/javascript"),
    ("swagger-ui-standalone-preset.js", "text/javascript"),
    ("favicon-16x16.png", "image/png"),
    ("favicon-32x32.png", "image/png"),
];

/// The media type and the content of each file under `/docs/`, by its name.
type Files = BTreeMap<&'static str, (&'static str, Bytes)>;

static FILES: LazyLock<Files> = LazyLock::new(|| unpack().expect("the program contains an archive of Swagger UI"));

pub(super) fn router(description: fn() -> String) -> Router {
    // Few nodes are ever asked for it, and it would be a large part of each start.
    let text = Arc::new(LazyLock::new(move || Bytes::from(description())));
    let describe = move || {
        let text = Bytes::clone(&text);
        async move { ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], text) }
    };
    Router::new()
        .route("/openapi.json", get(describe))
        // Without the last slash the page's own links would lead astray.
        .route("/docs", get(async || Redirect::permanent("/docs/")))
        .route("/docs/", get(async || file("index.html")))
        .route(
            "/docs/{*file}",
            get(async |uri: Uri| file(uri.path().split_once("/docs/").map_or("", |(_, name)| name))),
        )
}

fn file(name: &str) -> Result<impl IntoResponse + use<>, ApiError> {
    let (media_type, content) = FILES
        .get(name)
        .ok_or_else(|| ApiError::new(Kind::NoSuchRoute, "there is no such page in the documentation"))?;
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(media_type)),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    Ok((headers, content.clone()))
}

fn unpack() -> Result<Files, Box<dyn Error>> {
    let mut files = Files::from([("swagger-initializer.js", ("text/javascript", Bytes::from(INITIALIZER)))]);
    let archive = ZipArchive::from_slice(SWAGGER_UI_VENDORED)?;
    for entry in archive.entries() {
        let entry = entry?;
        let path = str::from_utf8(entry.file_path().as_bytes())?;
        let Some((_, name)) = path.split_once("/dist/") else { continue };
        let Some((name, media_type)) = MEDIA_TYPES.into_iter().find(|(known, _)| *known == name) else { continue };
        let packed = archive.get_entry(entry.wayfinder())?.data();
        let mut content = Vec::new();
        if entry.compression_method() == CompressionMethod::STORE {
            content.extend_from_slice(packed);
        } else {
            DeflateDecoder::new(packed).read_to_end(&mut content)?;
        }
        files.insert(name, (media_type, content.into()));
    }
    Ok(files)
}
