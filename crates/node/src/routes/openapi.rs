//! The OpenAPI description, generated from the attributes of the handlers so that the two cannot drift apart.

use std::collections::BTreeMap;

use plimsoll_server::http::documented_problems::component;
use plimsoll_wire::http::v1::{BatchLine, Change, FeedHeartbeat, NewTransition, TokenAndTime};
use plimsoll_wire::problem::Problem;
use utoipa::openapi::path::{Operation, ParameterIn};
use utoipa::openapi::schema::{Discriminator, SchemaType};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{OpenApi, Ref, RefOr, Schema, Type};
use utoipa::{Modify, OpenApi as _};
use utoipa_axum::router::OpenApiRouter;

pub(super) fn base() -> OpenApi {
    Base::openapi()
}

/// The description apart from the routes. It lists the schemas that no body refers to.
#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "plimsoll",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
        description = "The status of what a team works on, such as specs, pull requests and builds. Any node accepts writes, and all \
            nodes replicate to each other.\n\nEvery error is a problem document (RFC 9457), `application/problem+json`, with a stable \
            `type`.\n\nFor conditional requests, the entity tag is the artifact's `committed_version` in double quotes. Under \
            `/projections`, unknown query parameters are rejected. Every route that has GET also has HEAD."
    ),
    tags(
        (name = "where", description = "Where is my change? How far it has come, and what it waits for."),
        (name = "overview", description = "What has happened lately, and how current this node's data is."),
        (name = "transitions", description = "Post the statuses of artifacts."),
        (name = "projections", description = "Read the statuses of artifacts, and delete artifacts."),
        (name = "writes", description = "Find writes by author and time, follow them, and undo or erase them."),
        (name = "directives", description = "Texts that say what work is for, with a revision for each pull request. They are stored in \
            the ledger: one order of events for all nodes."),
        (name = "validation", description = "Post-merge validation: whether the trunk is green, and why not."),
        (name = "environments", description = "Which package or commit runs where, and what ran before."),
        (name = "events", description = "The events of the ledger."),
        (name = "cluster", description = "The nodes and their state. These requests need an API token with the scope `admin`."),
        (name = "tokens", description = "The API tokens that the cluster manages. These requests need an API token with the scope `tokens`."),
        (name = "client", description = "The command line, for CI jobs."),
        (name = "backup", description = "What `plimsoll backup` reads: the data of all tenants. These requests need an API token with the \
            scope `backup`."),
        (name = "operations", description = "For supervisors, load balancers and Prometheus. No API token is needed."),
    ),
    components(schemas(Problem, NewTransition, BatchLine, Change, FeedHeartbeat, TokenAndTime)),
    security(("bearer" = [])),
    modifiers(&Bearer),
)]
struct Base;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, openapi: &mut OpenApi) {
        let description = "An API token of one tenant, or a JWT of a configured issuer. Its scopes allow it to read (`read`), to write \
            (`write`), and to manage the cluster (`admin`). `projections:read` allows only the reads of projections, \
            `projections:write` only posts of transitions, and `projections:repair` only deleting, undeleting, undoing and redoing. \
            A node can be configured to allow reads without a token.";
        let scheme = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(description)).build();
        let components = openapi.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(scheme));
    }
}

/// Lists all routes of a product under one tag.
pub(super) fn tagged<State: Clone + Send + Sync + 'static>(
    tag: &str,
    mut router: OpenApiRouter<State>,
) -> OpenApiRouter<State> {
    operations(router.get_openapi_mut()).for_each(|operation| operation.tags = Some(vec![tag.to_owned()]));
    router
}

/// Joins the lines of the comments that describe parameters. And a header is there or not: `utoipa` describes an optional one as one that
/// may be `null`.
pub(super) fn tidy_parameters(description: &mut OpenApi) {
    for parameter in operations(description).flat_map(|operation| operation.parameters.iter_mut().flatten()) {
        let RefOr::T(parameter) = parameter else { continue };
        parameter.description = parameter.description.take().map(|text| text.replace('\n', " "));
        if let (ParameterIn::Header, Some(RefOr::T(Schema::Object(schema)))) =
            (&parameter.parameter_in, &mut parameter.schema)
            && let SchemaType::Array(types) = &schema.schema_type
            && let Some(present) = types.iter().find(|one| **one != Type::Null)
        {
            schema.schema_type = SchemaType::Type(present.clone());
        }
    }
}

/// The `kind` and the schema name of each variant of `ProducedRef`, in the order of the enum.
const KINDS_OF_REF: [(&str, &str); 2] = [("pending", "PendingRef"), ("resolved", "ResolvedRef")];

/// Makes each variant of `ProducedRef` a named schema. `utoipa` inlines them, and code generators then invent names such as
/// `ProducedRefType0`.
pub(super) fn name_kinds_of_ref(description: &mut OpenApi) {
    let schemas = &mut description.components.get_or_insert_default().schemas;
    let Some(RefOr::T(Schema::OneOf(produced_ref))) = schemas.get_mut("ProducedRef") else { return };
    let mut discriminator = Discriminator::new("kind");
    let mut named = Vec::new();
    for (variant, (kind, name)) in produced_ref.items.iter_mut().zip(KINDS_OF_REF) {
        let reference = Ref::from_schema_name(name);
        discriminator.mapping.insert(kind.to_owned(), reference.ref_location.clone());
        let schema = std::mem::replace(variant, RefOr::Ref(reference));
        named.push((name.to_owned(), schema));
    }
    produced_ref.discriminator = Some(discriminator);
    schemas.extend(named);
}

/// Describes the error responses in `components/responses`, because most operations have the same ones.
pub(super) fn share_error_responses(description: &mut OpenApi) {
    let mut shared = BTreeMap::new();
    for response in operations(description).flat_map(|operation| operation.responses.responses.values_mut()) {
        let Some((name, described)) = component(response) else { continue };
        let described = RefOr::T(described);
        let first = shared.entry(name.clone()).or_insert_with(|| described.clone());
        assert!(*first == described, "two different responses are named {name}");
        *response = RefOr::Ref(Ref::from_response_name(name));
    }
    description.components.get_or_insert_default().responses.extend(shared);
}

fn operations(description: &mut OpenApi) -> impl Iterator<Item = &mut Operation> {
    let items = description.paths.paths.values_mut();
    items.flat_map(|item| [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete]).flatten()
}
