import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Dialog } from '../../../ui';
import { Facts, ServerMessage } from '../shared';
import { nines } from './nines';

type Step = AdminSchemas['DurabilityStep'];

const KINDS: Record<Step['kind'], string> = {
  faster_repair: t('Repair faster'),
  redundancy: t('Add redundancy'),
  hardware: t('Add hardware'),
  backup: t('Use a backup'),
};

function StepDetails({ step, isCheapest }: { step: Step; isCheapest: boolean }) {
  const bytes = step.added_bytes;
  return (
    <div className="tight">
      <h3>{isCheapest ? t('{step} (cheapest)', { step: KINDS[step.kind] }) : KINDS[step.kind]}</h3>
      <ol className="bullets effect">
        {step.actions.map(({ text, command }, index) => (
          <li key={index}>
            <ServerMessage>{text}</ServerMessage> {command && <code className="inline-code">{command}</code>}
          </li>
        ))}
      </ol>
      <Facts
        facts={[
          [t('Result'), nines(step.nines)],
          [t('New hosts'), step.new_hosts > 0 && formatNumber(step.new_hosts)],
          [t('New disks'), step.new_disks > 0 && formatNumber(step.new_disks)],
          [t('Raw capacity'), bytes !== 0 && `${bytes < 0 ? '−' : '+'}${formatBytes(Math.abs(bytes))}`],
        ]}
      />
    </div>
  );
}

interface ElevenNinesProps {
  search: AdminSchemas['ElevenNines'];
  isDamaged: boolean;
}

/** Names the cheapest step to eleven nines, as a button that opens all steps. */
export function ElevenNines({ search: { reached, steps }, isDamaged }: ElevenNinesProps) {
  const [isOpen, setOpen] = useState(false);
  const [cheapest] = steps;
  if (reached) return isDamaged ? t('Reached after repairs') : t('Reached');
  if (!cheapest) return t('No step found');
  return (
    <>
      <AriaButton className="text-button" onPress={() => setOpen(true)}>
        {KINDS[cheapest.kind]}
      </AriaButton>
      {isOpen && (
        <Dialog title={t('Steps to eleven nines')} wide onClose={() => setOpen(false)}>
          <p className="muted">
            {t("Each step is enough by itself, at today's usage and with all damage repaired.")}
          </p>
          {steps.map((step) => (
            <StepDetails key={step.what_if} step={step} isCheapest={step === cheapest} />
          ))}
        </Dialog>
      )}
    </>
  );
}
