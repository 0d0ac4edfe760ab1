//! Alarms, causes and trends, judged from what the polls returned.

pub mod alarm;
pub mod axis;
pub mod cause;
pub mod together;
pub mod trend;
