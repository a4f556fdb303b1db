//! Tests that need the routes of all products.

mod description;
mod issuers;
mod slashes;
