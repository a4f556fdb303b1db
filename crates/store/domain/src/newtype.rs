//! Macros for types that wrap one text, one number or one hash.

/// Adds `as_str`, `Display` and `Debug` to a wrapper of a string.
#[macro_export]
macro_rules! text_accessors {
    ($name:ident) => {
        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                formatter.write_str(&self.0)
            }
        }

        impl ::std::fmt::Debug for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Debug::fmt(&self.0, formatter)
            }
        }
    };
}

/// Defines a text of at most `$max` bytes that `$check` validates. A short one needs no allocation, and clones share a long one.
#[macro_export]
macro_rules! text_newtype {
    ($(#[$doc:meta])* $name:ident, $max:literal, $check:path) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name($crate::SmolStr);

        impl $name {
            pub const BYTES_MAX: usize = $max;

            /// Validates a text. The error is the first rule that it breaks.
            pub fn parse(text: impl Into<$crate::SmolStr>) -> Result<Self, $crate::id::TextRule> {
                let text = text.into();
                $check(&text, Self::BYTES_MAX)?;
                Ok(Self(text))
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().to_owned()
            }
        }

        $crate::text_accessors!($name);
    };
}

/// Defines a wrapper of a `u64`. The caller implements `Display`, which is also its `Debug`.
#[macro_export]
macro_rules! number_newtype {
    ($(#[$attribute:meta])* $name:ident) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(u64);

        impl $name {
            pub const fn new(number: u64) -> Self {
                Self(number)
            }

            pub const fn number(self) -> u64 {
                self.0
            }
        }

        impl ::std::fmt::Debug for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Display::fmt(self, formatter)
            }
        }
    };
}

/// Defines an id whose text is 16 hex digits. Parsing any other text fails with `$error`.
#[macro_export]
macro_rules! hex_id {
    ($(#[$doc:meta])* $name:ident, $error:ident) => {
        $crate::number_newtype!($(#[$doc])* $name);

        impl ::std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                write!(formatter, "{:016x}", self.0)
            }
        }

        impl ::std::str::FromStr for $name {
            type Err = $error;

            fn from_str(text: &str) -> Result<Self, $error> {
                $crate::id::parse_hex(text.as_bytes()).map(Self).map_err(|_| $error)
            }
        }
    };
}

/// Defines a 256-bit hash whose text is `$prefix` and 64 hex digits. Parsing any other text fails with `$error`.
#[macro_export]
macro_rules! hash_newtype {
    ($(#[$doc:meta])* $name:ident, $prefix:literal, $error:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name([u8; 32]);

        impl $name {
            pub const fn new(bytes: [u8; 32]) -> Self {
                Self(bytes)
            }

            pub const fn bytes(&self) -> &[u8; 32] {
                &self.0
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                formatter.write_str($prefix)?;
                self.0.iter().try_for_each(|byte| write!(formatter, "{byte:02x}"))
            }
        }

        impl ::std::fmt::Debug for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Display::fmt(self, formatter)
            }
        }

        impl ::std::str::FromStr for $name {
            type Err = $error;

            fn from_str(text: &str) -> Result<Self, $error> {
                let digits = text.strip_prefix($prefix).filter(|digits| digits.len() == 64).ok_or($error)?;
                let mut bytes = [0; 32];
                for (part, digits) in bytes.chunks_exact_mut(8).zip(digits.as_bytes().chunks_exact(16)) {
                    part.copy_from_slice(&$crate::id::parse_hex(digits).map_err(|_| $error)?.to_be_bytes());
                }
                Ok(Self(bytes))
            }
        }
    };
}
