import { Globe, Rows3, Server } from 'lucide-react';
import type { ReactNode } from 'react';
import { t } from '../../../lib/i18n';
import { displayName, Name } from '../../../ui';
import type { Device } from '../cluster';
import { diskName, formatLatency, percent } from '../figures';
import { Status } from '../shared';
import { DiskPath } from './DiskPath';
import { hostStrain, worstLatency } from './load';
import {
  diskState,
  fillOf,
  hostState,
  placeState,
  type HostNode,
  type Place,
  type Selection,
  type State,
  type Zone,
} from './layout';

interface Choice {
  /** The labels of slow or busy disks, by number. */
  strains: Map<number, string>;
  selected?: Selection;
  onSelect: (selection: Selection) => void;
}

interface PartProps extends Selection {
  choice: Choice;
  label: string;
  className: string;
  children: ReactNode;
}

function Part({ kind, id, choice: { selected, onSelect }, label, className, children }: PartProps) {
  return (
    <button
      type="button"
      className={`map-part ${className}`}
      aria-pressed={selected?.kind === kind && selected.id === id}
      onClick={() => onSelect({ kind, id })}
    >
      {/* An aria-label would replace the visible words, by which voice control finds the button. */}
      <span className="visually-hidden">{displayName(label)}.</span>
      {children}
    </button>
  );
}

/** Only states that need attention get a badge. */
function Trouble({ state }: { state: State }) {
  return state.tone !== 'accent' && <Status tone={state.tone}>{state.label}</Status>;
}

function DiskTile({ disk, choice }: { disk: Device; choice: Choice }) {
  const state = diskState(disk);
  const fill = fillOf([disk]);
  const strain = choice.strains.get(disk.device);
  const latency = worstLatency(disk);
  const summary = t('Disk {number}: {state}, {fill} full', {
    number: disk.device,
    state: state.label,
    fill: percent(fill),
  });
  return (
    <Part
      kind="disk"
      id={String(disk.device)}
      choice={choice}
      label={[summary, disk.path && diskName(disk), strain].filter(Boolean).join(', ')}
      className={`map-disk tone-${strain && state.tone === 'accent' ? 'warning' : state.tone}`}
    >
      <DiskPath disk={disk} />
      <span>{state.tone === 'accent' ? percent(fill) : state.label}</span>
      <span>
        {strain && <strong>{strain} </strong>}
        {latency !== undefined && formatLatency(latency)}
      </span>
      <span className="map-fill">
        <span style={{ width: `${fill * 100}%` }} />
      </span>
    </Part>
  );
}

function HostBox({ host, choice }: { host: HostNode; choice: Choice }) {
  const state = hostState(host);
  const roles = host.roles.replaceAll(',', ', ');
  const strain = hostStrain(host);
  return (
    <div className="map-host" data-tone={state.tone}>
      <Part
        kind="host"
        id={host.name}
        choice={choice}
        label={t('Host {name}: {state}', { name: host.name, state: state.label })}
        className="map-title"
      >
        <Server size={16} aria-hidden />
        <span className="map-name">
          <Name>{host.name}</Name>
          <span className="map-roles">
            <span>{host.leads ? t('{roles}, leader', { roles }) : roles}</span>
            {strain && <Status tone="warning">{strain}</Status>}
            <Trouble state={state} />
          </span>
        </span>
      </Part>
      {host.disks.length > 0 && (
        <div className="map-disks">
          {host.disks.map((disk) => (
            <DiskTile key={disk.device} disk={disk} choice={choice} />
          ))}
        </div>
      )}
    </div>
  );
}

function PlaceTitle({ kind, place, choice }: { kind: 'zone' | 'rack'; place: Place; choice: Choice }) {
  const state = placeState(place);
  const Icon = kind === 'zone' ? Globe : Rows3;
  const values = { name: place.name, state: state.label };
  return (
    <Part
      kind={kind}
      id={place.path}
      choice={choice}
      label={kind === 'zone' ? t('Zone {name}: {state}', values) : t('Rack {name}: {state}', values)}
      className="map-title"
    >
      <Icon size={16} aria-hidden />
      <Name className="map-name">{place.name}</Name>
      <Trouble state={state} />
    </Part>
  );
}

export function ClusterMap({ zones, ...choice }: Choice & { zones: Zone[] }) {
  return (
    <section className="stack" aria-label={t('Zones, racks, hosts and disks')}>
      {zones.map((zone) => (
        <div key={zone.path} className="map-zone">
          <PlaceTitle kind="zone" place={zone} choice={choice} />
          <div className="map-racks">
            {zone.racks.map((rack) => (
              <div key={rack.path} className="map-rack">
                <PlaceTitle kind="rack" place={rack} choice={choice} />
                <div className="map-hosts">
                  {rack.hosts.map((host) => (
                    <HostBox key={host.name} host={host} choice={choice} />
                  ))}
                </div>
              </div>
            ))}
          </div>
        </div>
      ))}
      <ul className="legend muted">
        <li className="hue-accent">{t('Serving, with its fill')}</li>
        <li className="hue-amber">{t('Draining, nearly full, slow, busy or in maintenance')}</li>
        <li className="hue-red">{t('Down or out')}</li>
      </ul>
    </section>
  );
}
