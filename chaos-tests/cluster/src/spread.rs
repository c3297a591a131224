//! Where the shards of each placement group are, from `pg list` and `device list`. The status is not asked, because it is under test.

use crate::Lab;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct Device {
    device: u32,
    /// `ZONE/RACK/HOST`
    place: String,
    duty: String,
}

#[derive(Deserialize)]
struct Group {
    devices: Vec<u32>,
}

/// The placement table of a pool whose disks all have the same weight.
pub struct Spread {
    devices: Vec<Device>,
    groups: Vec<Group>,
}

impl Spread {
    pub fn read(lab: &Lab) -> Result<Self, String> {
        let devices = serde_json::from_value(lab.order_json(&["device", "list"])?);
        let groups = serde_json::from_value(lab.order_json(&["pg", "list"])?);
        let mut spread = Self {
            devices: devices.map_err(|error| format!("`device list`: {error}"))?,
            groups: groups.map_err(|error| format!("`pg list`: {error}"))?,
        };
        // A restore leaves the records of the former site's disks.
        spread.devices.retain(|it| it.duty != "removed");
        if spread.groups.is_empty() { Err("`pg list` has no groups".to_owned()) } else { Ok(spread) }
    }

    /// For each group, its number of shards in `unit`, which is a zone, a `ZONE/RACK` or a whole place.
    pub fn shards_in(&self, unit: &str) -> Vec<usize> {
        let inside = self.devices.iter().filter(|it| units(&it.place).any(|own| own == unit));
        let inside: Vec<u32> = inside.map(|it| it.device).collect();
        self.groups.iter().map(|it| it.devices.iter().filter(|id| inside.contains(id)).count()).collect()
    }

    /// Checks that each zone, rack and host holds its share of each group, rounded up or down.
    pub fn check_even(&self) -> Result<(), String> {
        let mut disks = BTreeMap::<&str, usize>::new();
        for unit in self.devices.iter().flat_map(|it| units(&it.place)) {
            *disks.entry(unit).or_default() += 1;
        }
        let uneven = disks.into_iter().filter_map(|(unit, disks)| {
            let is_uneven = |(group, held): &(&Group, usize)| {
                let (slots, all) = (group.devices.len() * disks, self.devices.len());
                !(slots / all..=slots.div_ceil(all)).contains(held)
            };
            let count = self.groups.iter().zip(self.shards_in(unit)).filter(is_uneven).count();
            (count > 0).then(|| format!("{count} in {unit}"))
        });
        match uneven.collect::<Vec<_>>().join(", ") {
            list if list.is_empty() => Ok(()),
            list => Err(format!("of {} groups, these are unevenly spread: {list}", self.groups.len())),
        }
    }
}

/// The zone, the rack and the host of a place.
fn units(place: &str) -> impl Iterator<Item = &str> {
    place.match_indices('/').map(|(end, _)| &place[..end]).chain([place])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks one group on two zones with two hosts of three disks each. Host 0 has the disks 0 to 2, and so on.
    fn check(devices: &[u32]) -> Result<(), String> {
        let disk = |device| Device {
            device,
            place: format!("z{}/r/h{}", device / 6, device / 3),
            duty: "serving".to_owned(),
        };
        Spread { devices: (0..12).map(disk).collect(), groups: vec![Group { devices: devices.to_vec() }] }
            .check_even()
    }

    #[test]
    fn a_share_may_be_rounded_up_or_down_but_no_further() {
        let uneven = |list: &str| Err(format!("of 1 groups, these are unevenly spread: {list}"));
        assert_eq!(check(&[0, 1, 3, 6, 9, 10]), Ok(()));
        assert_eq!(check(&[0, 1, 2, 6, 9, 10]), uneven("1 in z0/r/h0, 1 in z0/r/h1"));
        assert_eq!(check(&[0, 1, 3, 4, 6, 9]), uneven("1 in z0, 1 in z0/r, 1 in z1, 1 in z1/r"));
    }
}
