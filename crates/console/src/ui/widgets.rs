//! Widgets that draw plain data. They do not depend on records, screens or keys.

pub mod band;
pub mod chart;
pub mod footer;
pub mod lanes;
pub mod panel;
pub mod rows;
pub mod spark;
pub mod table;
pub mod tabs;
