//! Chooses a pool's erasure profile and failure domain, and says what each choice gives.

use crate::{
    PlanError,
    durability::{
        TARGET_NINES, YEAR_HOURS, assumed, nines,
        stripe::{Hazard, Hazards, Stripe},
    },
    fitting_spread,
    spread::{Domain, Spread},
};
use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation},
    profile::Profile,
    topology::{FailureDomain, Place},
};
use holdfast_meta_raft_machine::records::{Device, DeviceSpec, Duty};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The widest profiles that are considered. A rebuild reads k bytes for each byte, and a small write waits for k+m disks.
const DATA_MAX: usize = 12;
const TOTAL_MAX: usize = 16;

/// The profiles for hardware that cannot reach the target, in order of preference.
const MODEST: [(usize, usize); 8] = [(8, 4), (6, 3), (4, 2), (3, 3), (2, 2), (2, 1), (1, 2), (1, 1)];

/// The profiles with k+1 shards in each of two sites, the cheapest first.
const TWO_SITES: [(usize, usize); 4] = [(6, 8), (4, 6), (2, 4), (1, 3)];

/// A metadata quorum survives the loss of a domain only if there are this many.
const DOMAINS_MIN: usize = 3;

/// The most other layouts that are shown.
const ALTERNATIVES_MAX: usize = 4;

fn profiles(list: &[(usize, usize)]) -> impl Iterator<Item = Profile> {
    list.iter().filter_map(|(k, m)| Profile::new(*k, *m).ok())
}

/// The profiles that take at most twice the data's size, by rising space and then by width.
fn affordable() -> Vec<Profile> {
    let all = (2..=DATA_MAX).flat_map(|k| (2..=k.min(TOTAL_MAX - k)).map(move |m| (k, m)));
    let mut all: Vec<Profile> = profiles(&all.collect::<Vec<_>>()).collect();
    all.sort_by(|a, b| (a.total() * b.data()).cmp(&(b.total() * a.data())));
    all
}

/// The default profile for a host of its own with so many disks, if any fits. Their size does not matter, because the
/// loss of the host keeps every profile far from eleven nines.
pub fn default_profile_of_one_host(disks: usize) -> Option<Profile> {
    let place = Place { zone: String::new(), rack: String::new(), node: String::new() };
    let device = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 }.on(HostId::LOCAL);
    let devices = (0..disks as u32).map(|id| (DeviceId(id), device.clone())).collect();
    Some(Hardware::new(&devices).default_layout(None, None).ok()?.profile)
}

/// A profile and a failure domain, with what they give on some hardware.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Layout {
    pub profile: Profile,
    pub domain: FailureDomain,
    /// Of an object's shards in the worst group that the planner may make, with full disks and the assumed rates.
    pub nines: f64,
    /// Reads and writes go on while any so many hosts are down.
    pub hosts_may_be_down: usize,
    /// Writes go on while any one unit of `domain` is down.
    pub keeps_writing: bool,
}

impl Layout {
    /// Bytes on the disks for each byte of data.
    pub fn space(&self) -> f64 {
        self.profile.total() as f64 / self.profile.data() as f64
    }
}

/// The devices for a pool. Their weights are taken for sizes in GiB, which they are unless an operator has set them.
pub struct Hardware<'a> {
    pub devices: &'a BTreeMap<DeviceId, Device>,
    /// Devices of one host with the same number are on one disk. The others have a disk each.
    pub disks: BTreeMap<DeviceId, u64>,
}

impl<'a> Hardware<'a> {
    pub fn new(devices: &'a BTreeMap<DeviceId, Device>) -> Self {
        Self { devices, disks: BTreeMap::new() }
    }

    /// Fills in the profile and the failure domain that the operator left open.
    ///
    /// Without a profile, the domain is the widest in which writes go on while one unit is down, and the profile is the
    /// cheapest that also reaches eleven nines. Otherwise the result is the first modest layout that fits.
    ///
    /// # Errors
    /// If no candidate fits the devices.
    pub fn default_layout(
        &self,
        profile: Option<Profile>,
        domain: Option<FailureDomain>,
    ) -> Result<Layout, PlanError> {
        use FailureDomain::{Device, Node, Rack, Zone};
        let widest_first = domain.map_or(vec![Zone, Rack, Node, Device], |domain| vec![domain]);
        let chosen = match profile {
            Some(_) => None,
            None if domain == Some(Zone) && self.count(Zone) == 2 => self.two_sites(),
            None => widest_first.into_iter().find_map(|domain| self.cheapest(domain)),
        };
        let mut result = chosen.ok_or(PlanError::TooFewDevices { have: self.devices.len(), need: 2 });
        for profile in profile.map_or_else(|| profiles(&MODEST).collect(), |profile| vec![profile]) {
            for domain in domain.map_or(vec![Rack, Node, Device], |domain| vec![domain]) {
                result = result.or_else(|_| self.layout(profile, domain));
            }
        }
        result
    }

    /// Other layouts that are worth their space: each has a nine more than the cheaper ones, or lets more hosts be down.
    /// The list includes `chosen`, and is sorted by space.
    pub fn alternatives(&self, chosen: Layout) -> Vec<Layout> {
        let mut useful: Vec<Layout> = Vec::new();
        for layout in self.writing(affordable(), chosen.domain) {
            let is_better = |than: &Layout| {
                layout.nines >= than.nines + 1.0 || layout.hosts_may_be_down > than.hosts_may_be_down
            };
            if layout == chosen || useful.iter().all(is_better) {
                useful.push(layout);
            }
        }
        useful.retain(|layout| *layout != chosen);
        let distance = |layout: &Layout| (layout.space() - chosen.space()).abs();
        useful.sort_by(|a, b| distance(a).total_cmp(&distance(b)));
        useful.truncate(ALTERNATIVES_MAX);
        useful.extend(self.two_sites().filter(|layout| *layout != chosen));
        useful.push(chosen);
        useful.sort_by(|a, b| a.space().total_cmp(&b.space()));
        useful
    }

    /// How many units of a domain have serving devices.
    fn count(&self, domain: FailureDomain) -> usize {
        let serving = self.devices.iter().filter(|(_, device)| device.duty == Duty::Serving);
        serving.map(|(id, device)| domain.of(&device.place, *id)).collect::<BTreeSet<_>>().len()
    }

    /// The layouts of these profiles that fit, and take writes while one unit of the domain is down.
    fn writing(
        &self,
        profiles: impl IntoIterator<Item = Profile>,
        domain: FailureDomain,
    ) -> impl Iterator<Item = Layout> {
        let fitting = profiles.into_iter().filter_map(move |profile| self.layout(profile, domain).ok());
        fitting.filter(|layout| layout.keeps_writing)
    }

    fn cheapest(&self, domain: FailureDomain) -> Option<Layout> {
        let modest =
            self.writing(profiles(&MODEST), domain).next().filter(|_| self.count(domain) >= DOMAINS_MIN)?;
        self.writing(affordable(), domain).find(|layout| layout.nines >= TARGET_NINES).or(Some(modest))
    }

    fn two_sites(&self) -> Option<Layout> {
        let zone = Some(FailureDomain::Zone).filter(|zone| self.count(*zone) == 2)?;
        let first_that_fits = || profiles(&TWO_SITES).find_map(|profile| self.layout(profile, zone).ok());
        self.writing(profiles(&TWO_SITES), zone).next().or_else(first_that_fits)
    }

    /// What a profile and a failure domain give.
    ///
    /// # Errors
    /// If they do not fit the devices.
    pub fn layout(&self, profile: Profile, domain: FailureDomain) -> Result<Layout, PlanError> {
        let (spread, parity) = (fitting_spread(profile, domain, self.devices)?, profile.parity());
        let mut hosts: Vec<&Domain> = spread.of_level(FailureDomain::Node).map(|(_, host)| host).collect();
        hosts.sort_by_key(|host| Reverse((*host.bounds().end(), *host.bounds().start())));
        // In the worst group, the hosts with the largest shares have theirs rounded up.
        let mut extra = profile.total() - hosts.iter().map(|host| *host.bounds().start()).sum::<usize>();
        let shards_on = |host: &&Domain| {
            let more = extra.min(host.bounds().count() - 1);
            extra -= more;
            host.bounds().start() + more
        };
        let shards: Vec<usize> = hosts.iter().map(shards_on).collect();
        let survives = |down: &usize| {
            let always: usize = hosts[..*down].iter().map(|host| *host.bounds().start()).sum();
            shards[..*down].iter().sum::<usize>() <= parity && always < parity
        };
        let keeps_writing = match domain {
            FailureDomain::Device => parity > 1 || spread.shares.len() > profile.total(),
            FailureDomain::Node | FailureDomain::Rack | FailureDomain::Zone => {
                spread.of_level(domain).all(|(_, unit)| *unit.bounds().start() < parity)
            }
        };
        let stripe = hosts.iter().zip(&shards).enumerate().flat_map(|(at, (host, shards))| {
            self.crowded_first(host).into_iter().take(*shards).map(move |disk| (at, disk))
        });
        let loss =
            Stripe::new(stripe, profile.data()).loss(&self.hazards(profile, domain, &spread), YEAR_HOURS);
        let hosts_may_be_down = (1..hosts.len()).take_while(survives).count();
        Ok(Layout { profile, domain, nines: nines(loss), hosts_may_be_down, keeps_writing })
    }

    /// The disk of each of a host's devices, starting with the disks that have the most devices.
    fn crowded_first(&self, host: &Domain) -> Vec<Result<u64, DeviceId>> {
        let all: Vec<_> = host.devices.iter().map(|id| self.disks.get(id).copied().ok_or(*id)).collect();
        let mut sorted = all.clone();
        sorted.sort_by_cached_key(|disk| (Reverse(all.iter().filter(|other| *other == disk).count()), *disk));
        sorted
    }

    /// Full disks leave no room for a lost host's data, so its rebuild waits for a replacement.
    fn hazards(&self, profile: Profile, domain: FailureDomain, spread: &Spread) -> Hazards {
        let largest = spread.shares.keys().map(|id| self.devices[id].weight).max().unwrap_or(0);
        let rebuild = (largest as f64 + 1.0) * f64::from(1 << 30) / assumed::REBUILD_RATE / 3600.0;
        let hosts = spread.of_level(FailureDomain::Node);
        let disks =
            hosts.map(|(_, host)| BTreeSet::from_iter(self.crowded_first(host)).len()).max().unwrap_or(1);
        let units: Vec<usize> = match domain {
            FailureDomain::Device => vec![1; spread.shares.len()],
            FailureDomain::Node | FailureDomain::Rack | FailureDomain::Zone => {
                spread.of_level(domain).map(|(_, unit)| unit.devices.len()).collect()
            }
        };
        let has_spare_disk = units.iter().all(|devices| *devices > profile.parity())
            || units.iter().map(|devices| profile.parity().min(*devices)).sum::<usize>() > profile.total();
        let wait = if has_spare_disk { assumed::DETECT_HOURS } else { assumed::REPLACE_HOURS };
        Hazards {
            host: Hazard { rate: assumed::HOST_AFR, hours: assumed::REPLACE_HOURS + rebuild * disks as f64 },
            disk: Hazard { rate: assumed::AFR, hours: wait + rebuild },
            shard: Hazard { rate: assumed::LATENT, hours: assumed::SCRUB_HOURS / 2.0 },
        }
    }
}
