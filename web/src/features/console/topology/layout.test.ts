import { describe, expect, test } from 'vitest';
import type { Device, Host } from '../cluster';
import { diskName, percent } from '../figures';
import { diskStrains } from './load';
import { diskState, fillOf, hostNodes, hostState, placeState, zonesOf } from './layout';

function host(name: string, fields: Partial<Host> = {}): Host {
  const place = `east/rack1/${name}`;
  return { host: 0, name, place, roles: 'storage', address: '', state: 'up', devices: 1, ...fields };
}

function disk(fields: Partial<Device> = {}): Device {
  const usage = { groups: 1, leaving: 0, live: 10, free: 90, weight: 1 };
  return { device: 1, host: 'a', place: '', duty: 'serving', up: true, empty: false, ...usage, ...fields };
}

const nodes = (...hosts: Host[]) => hostNodes(hosts, [], [], 1);

describe('hosts', () => {
  test('hosts are in natural order, without revoked ones', () => {
    const shown = nodes(host('s10'), host('s1', { state: 'revoked' }), host('s2'));
    expect(shown.map(({ name }) => name)).toEqual(['s2', 's10']);
  });

  test('each host gets its own disks, except removed ones', () => {
    const disks = [
      disk(),
      disk({ device: 2, duty: 'removed' }),
      disk({ device: 3, host: 'b' }),
      disk({ device: 4, host: null }),
    ];
    const shown = hostNodes([host('a'), host('b')], disks, [], 1);
    expect(shown.map((node) => node.disks.map(({ device }) => device))).toEqual([[1], [3]]);
  });

  test('the leader and hosts in maintenance are marked', () => {
    const hosts = [
      host('a', { host: 1 }),
      host('b', { host: 2, state: 'down' }),
      host('c', { state: 'down' }),
    ];
    const shown = hostNodes(hosts, [], [{ host: 'b', reason: '', until: '', up: false }], 1);
    expect(shown.map((node) => [node.leads, hostState(node).label])).toEqual([
      [true, 'Up'],
      [false, 'Maintenance, down'],
      [false, 'Down'],
    ]);
  });
});

describe('zones and racks', () => {
  test('racks with the same name in two zones stay separate', () => {
    const zones = zonesOf(
      nodes(
        host('a', { place: 'west/r2/a' }),
        host('b', { place: 'east/r10/b' }),
        host('c', { place: 'east/r2/c' }),
        host('d', { place: 'east/r2/d' }),
      ),
    );
    expect(zones.map(({ name, hosts }) => [name, hosts.length])).toEqual([
      ['east', 3],
      ['west', 1],
    ]);
    expect(
      zones.flatMap(({ racks }) => racks).map(({ name, path, hosts }) => [name, path, hosts.length]),
    ).toEqual([
      ['r2', 'east/r2', 2],
      ['r10', 'east/r10', 1],
      ['r2', 'west/r2', 1],
    ]);
  });

  test.each([
    ['up', 'up', 'Up'],
    ['up', 'down', '1 down'],
    ['down', 'down', 'Down'],
  ] as const)('a zone with hosts that are %s and %s shows "%s"', (first, second, label) => {
    const zones = zonesOf(nodes(host('a', { state: first }), host('b', { state: second })));
    expect(zones.map((zone) => placeState(zone).label)).toEqual([label]);
  });
});

describe('disks', () => {
  test('fill is weighted by size, and ignores disks that report nothing', () => {
    const silent = disk({ fill: null, usable_total: null });
    expect(fillOf([disk({ fill: 1, usable_total: 100 }), disk({ fill: 0, usable_total: 300 }), silent])).toBe(
      0.25,
    );
    expect(fillOf([silent])).toBe(0);
  });

  test('a disk is named by host and path, or else by its number', () => {
    expect([disk({ path: '/mnt/d1' }), disk({ path: null })].map(diskName)).toEqual(['a:/mnt/d1', '1']);
  });

  test.each<[string[], string | undefined]>([
    [[], undefined],
    [['device_slow'], 'Slow'],
    [['device_slow', 'device_read_errors'], 'Read errors'],
    [['device_hung', 'device_slow'], 'Not answering'],
  ])('the faults %j decide the mark, whatever the latency', (faults, label) => {
    const rates = { reads_per_s: 0, writes_per_s: 1, read_bytes_per_s: 0, write_bytes_per_s: 1 };
    const load = { ...rates, write_latency_ms: 2000, queue_depth: 0 };
    expect(diskStrains([disk({ faults, load })]).get(1)).toBe(label);
  });

  test('a small share is not shown as zero', () => {
    expect([0, 0.004, 0.01, 0.856, 1].map(percent)).toEqual(['0%', '<1%', '1%', '86%', '100%']);
  });

  test.each<[string, Partial<Device>]>([
    ['Serving', { fill: 0.84 }],
    ['Nearly full', { fill: 0.85 }],
    ['Down', { up: false }],
    ['Out', { duty: 'out', up: false }],
    ['Draining', { duty: 'draining' }],
    ['Down', { duty: 'draining', up: false }],
    ['Drained', { duty: 'draining', empty: true, up: false }],
  ])('the state is "%s" for %j', (label, fields) => {
    expect(diskState(disk(fields)).label).toBe(label);
  });
});
