//! How many shards of a group each zone, rack, host and device should hold.
//!
//! A domain holds its share of every group, rounded up or down. Shares follow the weights, with one exception: a share
//! just above a whole number is cut to that number, if the other domains can take the rest. Without that, one dead or
//! slightly smaller disk would let twelve hosts hold two of twelve shards, and cost more than a nine.

use crate::shares::{fill, shares};
use holdfast_core::{ids::DeviceId, profile::Profile, topology::FailureDomain};
use holdfast_meta_raft_machine::records::{Device, Duty};
use std::{collections::BTreeMap, ops::RangeInclusive};

/// The levels above a device, the widest first.
pub(crate) const LEVELS: [FailureDomain; 3] = [FailureDomain::Zone, FailureDomain::Rack, FailureDomain::Node];

/// Rounding may change a domain's share by this factor. It covers one dead disk of twelve.
const TOLERANCE: f64 = 1.1;

/// Absorbs floating-point errors in shares.
const EPSILON: f64 = 1e-6;

/// A zone, a rack or a host.
pub(crate) struct Domain {
    pub level: FailureDomain,
    /// Shards of each group, on average.
    pub share: f64,
    /// Its serving devices.
    pub devices: Vec<DeviceId>,
    children: Vec<usize>,
}

impl Domain {
    /// The numbers of shards of one group that it should hold.
    pub fn bounds(&self) -> RangeInclusive<usize> {
        (self.share + EPSILON).floor() as usize..=(self.share - EPSILON).ceil() as usize
    }
}

/// The failure domains of a pool's devices, with their shares.
pub(crate) struct Spread {
    pub domains: Vec<Domain>,
    /// The index in `domains` for each of [`LEVELS`]. A removed device holds nothing, and is in no domain.
    pub places: BTreeMap<DeviceId, [usize; 3]>,
    /// The part of all groups that each serving device should be in.
    pub shares: BTreeMap<DeviceId, f64>,
    profile: Profile,
    failure_domain: FailureDomain,
}

impl Spread {
    pub fn new(
        profile: Profile,
        failure_domain: FailureDomain,
        devices: &BTreeMap<DeviceId, Device>,
    ) -> Self {
        let mut spread = Self::by_weight(profile, failure_domain, devices);
        let zones: Vec<usize> = spread.of_level(FailureDomain::Zone).map(|(at, _)| at).collect();
        spread.round(&zones, spread.shares.values().sum());
        spread
    }

    /// The same without the rounding, as planners before the even spread computed the shares.
    pub fn by_weight(
        profile: Profile,
        failure_domain: FailureDomain,
        devices: &BTreeMap<DeviceId, Device>,
    ) -> Self {
        let shares = shares(profile, failure_domain, devices);
        let (mut domains, mut places) = (Vec::<Domain>::new(), BTreeMap::new());
        let mut known: BTreeMap<(Option<usize>, &str), usize> = BTreeMap::new();
        for (id, device) in devices.iter().filter(|(_, device)| device.duty != Duty::Removed) {
            let (names, mut parent) = ([&device.place.zone, &device.place.rack, &device.place.node], None);
            let place = [0, 1, 2].map(|depth| {
                let at = *known.entry((parent, names[depth])).or_insert(domains.len());
                if at == domains.len() {
                    let (devices, children) = Default::default();
                    domains.push(Domain { level: LEVELS[depth], share: 0.0, devices, children });
                    parent.into_iter().for_each(|parent| domains[parent].children.push(at));
                }
                if let Some(share) = shares.get(id) {
                    domains[at].share += share;
                    domains[at].devices.push(*id);
                }
                *parent.insert(at)
            });
            places.insert(*id, place);
        }
        Self { domains, places, shares, profile, failure_domain }
    }

    /// The domains of one level that have serving devices, with their indexes.
    pub fn of_level(&self, level: FailureDomain) -> impl Iterator<Item = (usize, &Domain)> {
        self.domains.iter().enumerate().filter(move |(_, of)| of.level == level && !of.devices.is_empty())
    }

    /// How many shards of a group the serving devices can hold, up to all of them.
    pub fn shards_that_fit(&self) -> usize {
        self.shares.values().sum::<f64>().round() as usize
    }

    /// The most shards of a group that a domain can hold.
    fn capacity(&self, domain: &Domain) -> f64 {
        let below = match domain.children.is_empty() {
            true => domain.devices.len() as f64,
            false => domain.children.iter().map(|at| self.capacity(&self.domains[*at])).sum(),
        };
        if domain.level == self.failure_domain { below.min(self.profile.parity() as f64) } else { below }
    }

    /// Divides `total` among sibling domains, and then among what is in them.
    fn round(&mut self, siblings: &[usize], total: f64) {
        let takers = siblings.iter().map(|at| &self.domains[*at]).map(|of| (of.share, self.capacity(of)));
        let exact = fill(&takers.collect::<Vec<_>>(), total);
        let whole = |share: &f64| {
            let below = (share + EPSILON).floor();
            (*share, if *share <= below * TOLERANCE { below } else { share.ceil() })
        };
        let rounded = fill(&exact.iter().map(whole).collect::<Vec<_>>(), total);
        let is_tolerable = rounded.iter().sum::<f64>() > total - EPSILON
            && rounded.iter().zip(&exact).all(|(new, old)| *new <= old * TOLERANCE);
        for (at, share) in siblings.iter().zip(if is_tolerable { rounded } else { exact }) {
            self.domains[*at].share = share;
            let Domain { devices, children, .. } = &self.domains[*at];
            if children.is_empty() {
                let takers: Vec<(f64, f64)> = devices.iter().map(|id| (self.shares[id], 1.0)).collect();
                self.shares.extend(devices.iter().copied().zip(fill(&takers, share)));
            } else {
                self.round(&children.clone(), share);
            }
        }
    }
}
