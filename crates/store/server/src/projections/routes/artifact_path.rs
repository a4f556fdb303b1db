//! The artifact that a path names.

use axum::extract::FromRequestParts;
use http::request::Parts;
use plimsoll_domain::id::ArtifactId;

use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, path};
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

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for ArtifactReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, state: &Mounted<Product>) -> Result<Self, ApiError> {
        let ProjectionReader(reader) = ProjectionReader::from_request_parts(head, state).await?;
        let ArtifactPath { artifact_id } = path(head)?;
        reader.check(&artifact_id)?;
        Ok(Self(reader, artifact_id))
    }
}
