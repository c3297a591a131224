import { ZoomIn, ZoomOut } from 'lucide-react';
import { t } from '../../lib/i18n';
import { Button, IconButton } from '../../ui';
import { ZOOM_STEP, type Zoom } from './useZoom';

const percent = new Intl.NumberFormat(undefined, { style: 'percent' });

/** The buttons stay enabled at the limits, because a disabled button loses the focus. */
export function ZoomButtons({ zoom: { value, set } }: { zoom: Zoom }) {
  const shown = percent.format(value);
  return (
    <div className="preview-group">
      <IconButton label={t('Zoom out')} icon={ZoomOut} onPress={() => set(value / ZOOM_STEP)} />
      <Button
        variant="ghost"
        className="preview-percent"
        aria-label={t('Reset zoom ({percent})', { percent: shown })}
        onPress={() => set(1)}
      >
        {shown}
      </Button>
      <IconButton label={t('Zoom in')} icon={ZoomIn} onPress={() => set(value * ZOOM_STEP)} />
    </div>
  );
}
