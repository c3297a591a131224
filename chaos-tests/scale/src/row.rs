//! One line of the result table, and whether it meets its target.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Row {
    pub name: String,
    pub unit: String,
    /// Labels of the small and the large size.
    pub sizes: [String; 2],
    /// At the small and the large size. `None` was not run.
    pub before: [Option<Value>; 2],
    pub after: [Option<Value>; 2],
    pub kind: Kind,
    pub target: Target,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Value {
    Number(f64),
    /// The wait ended at this figure, so the true one is larger.
    Over(f64),
    Failed(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    Measured,
    Simulated,
}

/// What the value of the "after" build at the large size must be.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Target {
    None,
    AtMost(f64),
    AtLeast(f64),
    /// At most this many times the value at the small size.
    Growth(f64),
}

impl From<f64> for Value {
    fn from(number: f64) -> Self {
        Self::Number(number)
    }
}

impl Row {
    /// A row without values. Set them as in `Row { after: [Some(1.0.into()), None], ..Row::new(..) }`.
    pub fn new(name: &str, unit: &str, sizes: [&str; 2], kind: Kind, target: Target) -> Self {
        Self {
            name: name.to_owned(),
            unit: unit.to_owned(),
            sizes: sizes.map(str::to_owned),
            before: [None, None],
            after: [None, None],
            kind,
            target,
        }
    }

    /// `None` if there is no target, or if the values do not decide it.
    pub fn is_met(&self) -> Option<bool> {
        let [small, large] = &self.after;
        let limit = match (self.target, small) {
            (Target::None, _) => return None,
            (Target::AtLeast(least), _) => {
                return match large.as_ref()? {
                    Value::Number(number) => Some(*number >= least),
                    Value::Over(number) => (*number >= least).then_some(true),
                    Value::Failed(_) => Some(false),
                };
            }
            (Target::AtMost(most), _) => most,
            (Target::Growth(factor), Some(Value::Number(small))) => factor * small,
            (Target::Growth(_), _) => return None,
        };
        match large.as_ref()? {
            Value::Number(number) => Some(*number <= limit),
            Value::Over(number) => (*number >= limit).then_some(false),
            Value::Failed(_) => Some(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(target: Target, small: Value, large: Value) -> Option<bool> {
        let row = Row::new("row", "s", ["1", "10"], Kind::Measured, target);
        Row { after: [Some(small), Some(large)], ..row }.is_met()
    }

    #[test]
    fn growth_compares_the_two_sizes() {
        assert_eq!(check(Target::Growth(1.5), 2.0.into(), 3.0.into()), Some(true));
        assert_eq!(check(Target::Growth(1.5), 2.0.into(), 3.1.into()), Some(false));
    }

    #[test]
    fn a_timeout_or_a_failure_never_meets_an_upper_limit() {
        assert_eq!(check(Target::AtMost(10.0), 1.0.into(), Value::Over(5.0)), None);
        assert_eq!(check(Target::AtMost(10.0), 1.0.into(), Value::Over(10.0)), Some(false));
        assert_eq!(check(Target::AtMost(10.0), 1.0.into(), Value::Failed(String::new())), Some(false));
    }
}
