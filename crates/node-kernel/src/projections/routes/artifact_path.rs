//! The artifact that a path names.

use plimsoll_domain::id::ArtifactId;

use crate::parameters;

parameters! {
    pub(super) struct ArtifactPath in Path {
        /// The id of the artifact, percent-encoded.
        #[param(value_type = String, min_length = 1, max_length = 256, example = "spec-login-flow")]
        artifact_id: ArtifactId = ArtifactId::parse,
    }
}
