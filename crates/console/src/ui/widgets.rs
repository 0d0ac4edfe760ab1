//! Widgets over plain data. None knows a record, a screen or a key.

pub mod band;
pub mod chart;
pub mod footer;
pub mod lanes;
pub mod panel;
pub mod rows;
pub mod spark;
pub mod table;
pub mod tabs;
