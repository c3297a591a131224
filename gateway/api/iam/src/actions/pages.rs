//! Lists in pages. A marker is the last name of the page before, so that whoever deletes what was listed misses nothing.

use super::{Call, Outcome, Refusal, Xml};

/// Items of a page where nobody says how many, and at most, as in AWS.
const USUAL: usize = 100;
const MOST: usize = 1000;

impl Call<'_> {
    /// Ends an answer with the page that is asked for of a list, whose items come with names that tell them apart.
    ///
    /// # Errors
    /// Where `MaxItems` is no number that a page may have.
    pub(super) fn page<T>(
        &self,
        (mut answer, list): (Xml, &str),
        items: impl IntoIterator<Item = (String, T)>,
        mut fill: impl FnMut(&mut Xml, T),
    ) -> Outcome {
        let most = self.maybe("MaxItems").map_or(Some(USUAL), |text| text.parse().ok());
        let most = most.filter(|most| (1..=MOST).contains(most)).ok_or_else(|| {
            Refusal::invalid(format!(
                "1 validation error detected: Value at 'maxItems' failed to satisfy constraint: Member must have value between 1 and {MOST}"
            ))
        })?;
        let after = self.maybe("Marker").unwrap_or_default();
        let mut items: Vec<_> = items.into_iter().filter(|(name, _)| name.as_str() > after).collect();
        items.sort_by(|(one, _), (other, _)| one.cmp(other));
        let marker = (items.len() > most).then(|| items[most - 1].0.clone());
        answer.members(list, items.into_iter().take(most), |xml, (_, item)| fill(xml, item));
        answer.text("IsTruncated", marker.is_some().to_string()).maybe("Marker", marker);
        Ok(answer)
    }
}
