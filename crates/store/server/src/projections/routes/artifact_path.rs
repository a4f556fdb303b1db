//! The artifact that a path names.

use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use plimsoll_domain::id::ArtifactId;

use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, RateLimit, path};
use crate::http::mounted::Mounted;
use crate::http::prefix_access::Reader;
use crate::parameters;

parameters! {
    pub(super) struct ArtifactPath in Path {
        /// The id of the artifact, percent-encoded.
        #[param(value_type = String, min_length = 1, max_length = 256, example = "spec-login-flow")]
        artifact_id: ArtifactId = ArtifactId::parse,
    }
}

/// A caller who may read the artifact of the path.
pub(super) struct ArtifactReader(pub(super) Reader, pub(super) ArtifactId);

impl ArtifactReader {
    /// The access check of every read of one artifact. `artifact` parses the path. Only an authorized caller gets its error.
    pub(super) fn authorize(
        app: &App,
        headers: &HeaderMap,
        rate_limit: RateLimit,
        artifact: impl FnOnce() -> Result<ArtifactId, ApiError>,
    ) -> Result<Self, ApiError> {
        let ProjectionReader(reader) = ProjectionReader::authorize(app, headers, rate_limit)?;
        let artifact = artifact()?;
        reader.check(&artifact)?;
        Ok(Self(reader, artifact))
    }
}

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for ArtifactReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, state: &Mounted<Product>) -> Result<Self, ApiError> {
        let artifact = || path(head).map(|ArtifactPath { artifact_id }| artifact_id);
        Self::authorize(&state.app, &head.headers, RateLimit::Now, artifact)
    }
}
