//! Tests of the converter.

mod confinement;
mod text;
