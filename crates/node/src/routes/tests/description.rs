//! The OpenAPI document, and its pages.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use http::{HeaderMap, Request};
use http_body_util::BodyExt as _;
use plimsoll_server::http::app::App;
use plimsoll_server::http::cors::CorsOrigins;
use serde_json::Value;

use crate::products::Products;
use crate::routes::{ROUTES, api, openapi_json};

struct Answer {
    status: u16,
    headers: HeaderMap,
    body: String,
}

impl Answer {
    fn header(&self, name: &str) -> &str {
        self.headers[name].to_str().unwrap()
    }
}

async fn get(path: &str) -> Answer {
    let (app, _) = App::in_memory();
    let products = Arc::new(Products::idle(&app));
    let api = api(ROUTES.mount(&app, &products), &app, &products, &CorsOrigins::None, 0);
    let (head, body) = api.call(Request::get(path).body(Body::empty()).unwrap()).await.unwrap().into_parts();
    let body = String::from_utf8_lossy(&body.collect().await.unwrap().to_bytes()).into_owned();
    Answer { status: head.status.as_u16(), headers: head.headers, body }
}

#[tokio::test]
async fn the_description_is_served() {
    let answer = get("/openapi.json").await;
    assert_eq!((answer.status, answer.header("content-type")), (200, "application/json"));
    assert_eq!(answer.body, openapi_json());
    assert_eq!(openapi_json(), openapi_json());
}

#[test]
fn every_reference_of_the_description_leads_somewhere() {
    fn references<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
        match value {
            Value::Object(fields) => {
                found.extend(fields.get("$ref").and_then(Value::as_str));
                fields.values().for_each(|value| references(value, found));
            }
            Value::Array(items) => items.iter().for_each(|value| references(value, found)),
            _ => {}
        }
    }
    let description: Value = serde_json::from_str(&openapi_json()).unwrap();
    let mut found = BTreeSet::new();
    references(&description, &mut found);
    assert!(found.contains("#/components/schemas/Problem"));
    for reference in found {
        let pointer = reference.strip_prefix('#').unwrap();
        assert!(description.pointer(pointer).is_some(), "{reference}");
    }
}

#[test]
fn every_operation_is_described_whole() {
    let description: Value = serde_json::from_str(&openapi_json()).unwrap();
    let mut count = 0;
    for (path, item) in description["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let name = format!("{method} {path}");
            assert!(operation["summary"].is_string() && operation["operationId"].is_string(), "{name}");
            if !path.starts_with("/projections") {
                continue;
            }
            count += 1;
            for status in ["400", "401", "403", "405", "429", "503"] {
                assert!(operation["responses"][status].is_object(), "{name} {status}");
            }
            let parameters = operation["parameters"].as_array().cloned().unwrap_or_default();
            assert!(parameters.iter().all(|parameter| parameter["schema"]["type"].is_string()), "{name}");
            for parameter in path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
                assert!(parameters.iter().any(|known| known["name"] == parameter && known["in"] == "path"), "{name}");
            }
        }
    }
    assert_eq!(count, 12);
}

#[tokio::test]
async fn the_pages_load_nothing_from_elsewhere() {
    let redirect = get("/docs").await;
    assert_eq!((redirect.status, redirect.header("location")), (308, "/docs/"));
    let page = get("/docs/").await;
    assert_eq!((page.status, page.header("content-type")), (200, "text/html"));
    assert!(page.header("content-security-policy").starts_with("default-src 'none'"));
    let html = page.body;
    let links = html.split(['"', '\'']).filter(|text| [".js", ".css", ".png"].iter().any(|end| text.ends_with(end)));
    for link in links {
        assert!(!link.contains("//"), "{link}");
        assert_eq!(get(&format!("/docs/{}", link.trim_start_matches("./"))).await.status, 200, "{link}");
    }
    assert!(!html.contains("http://") && !html.contains("https://"), "{html}");
    let script = get("/docs/swagger-initializer.js").await;
    let script = script.body;
    assert!(script.contains("/openapi.json") && script.contains("\"validatorUrl\": \"none\""), "{script}");
    assert!(get("/docs/nothing.js").await.body.contains("urn:plimsoll:problem:no-such-route"));
}

#[test]
fn error_responses_are_shared_and_named_after_their_problem_types() {
    let description: Value = serde_json::from_str(&openapi_json()).unwrap();
    let post = &description["paths"]["/projections/transitions"]["post"]["responses"];
    assert_eq!(post["400"]["$ref"], "#/components/responses/BadRequestOrNotJsonError");
    let list = &description["paths"]["/projections"]["get"]["responses"];
    assert_eq!(list["503"]["$ref"], "#/components/responses/UnavailableError");
}

#[test]
fn each_kind_of_ref_has_a_named_schema() {
    let description: Value = serde_json::from_str(&openapi_json()).unwrap();
    let produced_ref = &description["components"]["schemas"]["ProducedRef"];
    assert_eq!(produced_ref["discriminator"]["propertyName"], "kind");
    for variant in produced_ref["oneOf"].as_array().unwrap() {
        let reference = variant["$ref"].as_str().unwrap();
        let schema = description.pointer(reference.trim_start_matches('#')).unwrap();
        let kind = schema["properties"]["kind"]["enum"][0].as_str().unwrap();
        assert_eq!(produced_ref["discriminator"]["mapping"][kind], reference);
    }
}
