//! Translates fjall's errors.

use ::fjall::Error;

use crate::engine::EngineError;

pub(super) fn translate_lsm(error: ::fjall::LsmError) -> EngineError {
    translate(Error::Storage(error))
}

pub(super) fn translate(error: Error) -> EngineError {
    match error {
        Error::Locked => EngineError::InUse,
        Error::Io(error) | Error::Storage(::fjall::LsmError::Io(error)) => error.into(),
        Error::Poisoned => EngineError::failed_before(),
        error => EngineError::Damaged { detail: error.to_string() },
    }
}
