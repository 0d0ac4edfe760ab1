//! The console's input and output in `src/shell`.

mod export;
mod input;
mod recording;
