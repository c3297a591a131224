import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { Dialog } from '../../../ui';
import { Facts, ServerMessage } from '../shared';
import { nines } from './nines';

type Step = AdminSchemas['DurabilityStep'];

const KINDS: Record<Step['kind'], string> = {
  faster_repair: 'Repair faster',
  redundancy: 'Add redundancy',
  hardware: 'Add hardware',
  backup: 'Use a backup',
};

function StepDetails({ step, isCheapest }: { step: Step; isCheapest: boolean }) {
  const bytes = step.added_bytes;
  return (
    <div className="tight">
      <h3>
        {KINDS[step.kind]}
        {isCheapest && ' (cheapest)'}
      </h3>
      <ol className="bullets effect">
        {step.actions.map(({ text, command }, index) => (
          <li key={index}>
            <ServerMessage>{text}</ServerMessage> {command && <code className="inline-code">{command}</code>}
          </li>
        ))}
      </ol>
      <Facts
        facts={[
          ['Result', nines(step.nines)],
          ['New hosts', step.new_hosts > 0 && formatNumber(step.new_hosts)],
          ['New disks', step.new_disks > 0 && formatNumber(step.new_disks)],
          ['Raw capacity', bytes !== 0 && `${bytes < 0 ? '−' : '+'}${formatBytes(Math.abs(bytes))}`],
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
  if (reached) return isDamaged ? 'Reached after repairs' : 'Reached';
  if (!cheapest) return 'No step found';
  return (
    <>
      <AriaButton className="text-button" onPress={() => setOpen(true)}>
        {KINDS[cheapest.kind]}
      </AriaButton>
      {isOpen && (
        <Dialog title="Steps to eleven nines" wide onClose={() => setOpen(false)}>
          <p className="muted">
            Each step is enough by itself, at today's usage and with all damage repaired.
          </p>
          {steps.map((step) => (
            <StepDetails key={step.what_if} step={step} isCheapest={step === cheapest} />
          ))}
        </Dialog>
      )}
    </>
  );
}
