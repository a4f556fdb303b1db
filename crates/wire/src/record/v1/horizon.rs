//! The stored state of the purges that members of earlier versions agreed on.

use plimsoll_domain::projection::{Fingerprint, Horizon};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::super::{RecordError, decode, encode};
use super::SCHEMA;

/// A store's progress with purging.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StoredHorizon {
    /// It has purged up to here, or had begun to.
    pub reached: Horizon,
    /// Whether it had only begun to.
    pub is_forgetting: bool,
    /// What it had promised to purge next.
    pub promised: Option<Horizon>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HorizonV1 {
    until: u64,
    sum: u128,
    count: u64,
}

#[derive(Serialize, Deserialize)]
struct StoredHorizonV1 {
    reached: HorizonV1,
    is_forgetting: bool,
    promised: Option<HorizonV1>,
}

impl From<Horizon> for HorizonV1 {
    fn from(Horizon { until, facts: Fingerprint { sum, count } }: Horizon) -> Self {
        Self { until: until.get(), sum, count }
    }
}

impl From<HorizonV1> for Horizon {
    fn from(HorizonV1 { until, sum, count }: HorizonV1) -> Self {
        Self { until: UnixNanos::new(until), facts: Fingerprint { sum, count } }
    }
}

pub fn encode_horizon(horizon: StoredHorizon) -> Vec<u8> {
    let StoredHorizon { reached, is_forgetting, promised } = horizon;
    encode(SCHEMA, &StoredHorizonV1 { reached: reached.into(), is_forgetting, promised: promised.map(Into::into) })
}

pub fn decode_horizon(value: &[u8]) -> Result<StoredHorizon, RecordError> {
    let StoredHorizonV1 { reached, is_forgetting, promised } = decode(SCHEMA, value)?;
    Ok(StoredHorizon { reached: reached.into(), is_forgetting, promised: promised.map(Into::into) })
}
