// The installers that the operator has put on the server, and advice for each system.
import { useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { Fragment, type ReactNode } from 'react';
import { api, unwrap } from '../../api';
import { withBase } from '../../lib/base';
import { formatBytes } from '../../lib/format';
import { rich, t } from '../../lib/i18n';
import { displayName, ErrorNotice, Notice, Skeleton } from '../../ui';

const code = (text: ReactNode) => <code>{text}</code>;

function systemOf(name: string): 'windows' | 'linux' | 'other' {
  if (/\.(exe|msi)$|windows/i.test(name)) return 'windows';
  return /\.(deb|rpm)$|linux/i.test(name) ? 'linux' : 'other';
}

export function Installers({ version, isAdministrator }: { version: string; isAdministrator: boolean }) {
  const { data, error, isPending } = useQuery({
    queryKey: ['client-packages'],
    queryFn: () => unwrap(api.GET('/api/v1/client-packages')),
  });
  if (isPending) return <Skeleton rows={3} />;
  const packages = data?.packages ?? [];
  const of = (system: ReturnType<typeof systemOf>) =>
    packages.filter(({ name }) => systemOf(name) === system);
  const installers = of('windows').filter(({ name }) => name.endsWith('setup.exe'));
  const installer = installers.at(-1)?.name ?? `hf-${version}-windows-x64-setup.exe`;
  const systems: [label: string, files: typeof packages, advice?: ReactNode][] = [
    [
      t('Windows'),
      of('windows'),
      rich('Run {file}. It needs no administrator rights. It is not signed, so Windows may show a warning.', {
        file: code(displayName(installer)),
      }),
    ],
    [
      t('Linux'),
      of('linux'),
      rich('On Debian, run {command}. For other distributions there is a tarball.', {
        command: code('sudo apt install ./holdfast-hf_*.deb'),
      }),
    ],
    [t('macOS'), [], t('There is no installer. hf must be built from source, and is untested there.')],
  ];
  if (of('other').length > 0) systems.push([t('Other'), of('other')]);
  return (
    <>
      <p>
        {packages.length > 0
          ? t('Download the installer for your system. If it is missing, ask your administrator.')
          : t(
              'There is no public download. Ask your administrator for the installer. This server has version {version}.',
              { version },
            )}
      </p>
      <ErrorNotice error={error} />
      {isAdministrator && data?.packages.length === 0 && (
        <Notice>
          {rich(
            'To offer installers here, put them into the folder {folder} in the data directory of each gateway.',
            {
              folder: code('client-packages'),
            },
          )}
        </Notice>
      )}
      <dl className="clients">
        {systems.map(([label, files, advice]) => (
          <Fragment key={label}>
            <dt>{label}</dt>
            <dd>
              {files.map(({ name, bytes }) => (
                <p key={name} className="client-package">
                  <Download size={16} aria-hidden />
                  <span>
                    <a href={withBase(`/api/v1/client-packages/${encodeURIComponent(name)}`)} download>
                      {displayName(name)}
                    </a>{' '}
                    <span className="muted small">{formatBytes(bytes)}</span>
                  </span>
                </p>
              ))}
              {advice}
            </dd>
          </Fragment>
        ))}
      </dl>
    </>
  );
}
