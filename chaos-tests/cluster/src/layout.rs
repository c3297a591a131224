//! The hosts, disks and pool of each kind of lab.

use crate::lab::Role;

/// The hosts of a lab.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Layout {
    /// Three metadata members, six storage nodes and two gateways in three racks.
    #[value(skip)]
    Racks,
    /// The same, with clocks and disks that can have lasting faults.
    #[value(skip)]
    FaultyRacks,
    /// Eight hosts with three disks each and the default pool, which also serve people and can have lasting faults.
    #[value(skip)]
    Office,
    /// 8+4 on eight hosts with three disks each; stops several hosts, and keeps one away from a nearly full pool
    EightHosts,
    /// 4+6 on two sites with two hosts each, and a witness in a third zone; loses each site in turn
    TwoSites,
}

impl Layout {
    /// How many hosts have each role.
    pub(crate) fn roles(self) -> &'static [(Role, usize)] {
        match self {
            Self::Racks | Self::FaultyRacks => &[(Role::Meta, 3), (Role::Storage, 6), (Role::Gateway, 2)],
            Self::Office | Self::EightHosts => &[(Role::All, 5), (Role::Storage, 3)],
            Self::TwoSites => &[(Role::All, 4), (Role::Meta, 1)],
        }
    }

    /// The name and the rack of the host that is the `number`th of its role and the `at`th of all, both from 1.
    pub(crate) fn host(self, role: Role, number: usize, at: usize) -> (String, usize) {
        match self {
            Self::Racks | Self::FaultyRacks => (format!("{}-{number}", role.name()), (number - 1) % 3 + 1),
            Self::Office | Self::EightHosts => (format!("host-{at}"), 1),
            Self::TwoSites if role == Role::Meta => ("witness".to_owned(), 3),
            // Neighbours are in different sites, so that each kind of client works in both.
            Self::TwoSites => (format!("host-{number}"), (number - 1) % 2 + 1),
        }
    }

    /// `ZONE/RACK`. Each site has one rack.
    pub(crate) fn place(self, rack: usize) -> String {
        if self == Self::TwoSites { format!("site-{rack}/rack-{rack}") } else { format!("lab/rack-{rack}") }
    }

    /// The data disks of a host.
    pub(crate) fn disks(self, role: Role) -> usize {
        match role {
            Role::Meta | Role::Gateway => 0,
            Role::Storage | Role::All if matches!(self, Self::Racks | Self::FaultyRacks) => 1,
            // With only two, no placement could give a host more than its share of a group.
            Role::Storage | Role::All => 3,
        }
    }

    /// The options of `pool create`.
    pub(crate) fn pool(self) -> &'static [&'static str] {
        match self {
            Self::Racks | Self::FaultyRacks => &["--profile", "4+2", "--domain", "rack"],
            Self::Office => &[],
            Self::EightHosts => &["--profile", "8+4", "--domain", "node"],
            Self::TwoSites => &["--profile", "4+6", "--domain", "zone"],
        }
    }

    /// Whether its clocks and disks can have lasting faults.
    pub(crate) fn is_lasting(self) -> bool {
        matches!(self, Self::FaultyRacks | Self::Office)
    }

    /// Whether it runs the [`crate::outages`]. Its disks are then in memory, where they can be resized.
    pub(crate) fn has_outages(self) -> bool {
        matches!(self, Self::EightHosts | Self::TwoSites)
    }
}
