//! Hands each call to its service, limits its size and time, and counts it.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, Response};
use hyper::body::Incoming;
use plimsoll_storage::options::WallClock;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_reflection::server::Builder;
use tower::ServiceExt as _;
use tower::util::BoxCloneSyncService;

use super::proto::DESCRIPTORS;
use super::proto::stovepipe_server::StovepipeServer;
use super::service::StovepipeService;
use crate::validation::state::Validation;

/// A request has little more than the name of a queue and a URI. It is read before its token is checked.
pub const MESSAGE_BYTES_MAX: usize = 16 << 10;

/// This ends a call whose request never arrives in full. Handlers give up earlier by themselves.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(20);

type Service = BoxCloneSyncService<Request<Incoming>, Response<Body>, Infallible>;

/// The services. Cheap to clone.
#[derive(Clone)]
pub(super) struct Router {
    validation: Arc<Validation>,
    stovepipe: Service,
    reflection_v1: Service,
    reflection_v1alpha: Service,
}

impl Router {
    pub(super) fn new(validation: Arc<Validation>, clock: WallClock) -> Self {
        let stovepipe = StovepipeServer::new(StovepipeService { validation: validation.clone(), clock });
        let reflection = || Builder::configure().register_encoded_file_descriptor_set(DESCRIPTORS);
        let v1 = reflection().build_v1().expect("the build has compiled the descriptors");
        let v1alpha = reflection().build_v1alpha().expect("the build has compiled the descriptors");
        Self {
            validation,
            stovepipe: Service::new(stovepipe.max_decoding_message_size(MESSAGE_BYTES_MAX)),
            reflection_v1: Service::new(v1.max_decoding_message_size(MESSAGE_BYTES_MAX)),
            reflection_v1alpha: Service::new(v1alpha.max_decoding_message_size(MESSAGE_BYTES_MAX)),
        }
    }

    pub(super) async fn call(self, request: Request<Incoming>) -> Response<Body> {
        let uri = request.uri().clone();
        // Each service answers paths that it does not know with UNIMPLEMENTED.
        let service = match uri.path().split('/').nth(1) {
            Some("grpc.reflection.v1.ServerReflection") => self.reflection_v1,
            Some("grpc.reflection.v1alpha.ServerReflection") => self.reflection_v1alpha,
            _ => self.stovepipe,
        };
        let response = match timeout(CALL_TIME_MAX, service.oneshot(request)).await {
            Ok(Ok(response)) => response,
            Err(_) => {
                Status::deadline_exceeded(format!("a call may take {} seconds", CALL_TIME_MAX.as_secs())).into_http()
            }
        };
        // A unary call that fails has its status in the headers. One that succeeds has it in the trailers.
        let code = response.headers().get("grpc-status").map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
        self.validation.grpc_metrics.count(code);
        tracing::debug!(path = uri.path(), ?code, "answered a gRPC call");
        response
    }
}
