//! Checks that read the source and the manual as text. They need no build of the product: `cargo test -p plimsoll-tidy`.

#[cfg(test)]
mod circles;
#[cfg(test)]
mod layering;
#[cfg(test)]
mod manual;
#[cfg(test)]
mod rules;
