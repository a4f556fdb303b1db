//! The state of a product's routes. A handler takes the kernel as `App`, and its product as `State<Arc<…>>`, and can reach nothing else.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::{FromRef, FromRequestParts};
use http::request::Parts;

use super::app::App;

pub struct Mounted<Product> {
    pub app: App,
    pub product: Arc<Product>,
}

impl<Product> Clone for Mounted<Product> {
    fn clone(&self) -> Self {
        Self { app: self.app.clone(), product: Arc::clone(&self.product) }
    }
}

impl<Product> FromRef<Mounted<Product>> for Arc<Product> {
    fn from_ref(mounted: &Mounted<Product>) -> Self {
        Self::clone(&mounted.product)
    }
}

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for App {
    type Rejection = Infallible;

    async fn from_request_parts(_: &mut Parts, mounted: &Mounted<Product>) -> Result<Self, Infallible> {
        Ok(mounted.app.clone())
    }
}
