import { t } from '../../../lib/i18n';

const oneDecimal = new Intl.NumberFormat(undefined, { minimumFractionDigits: 1, maximumFractionDigits: 1 });

/** Rounded down, so that an estimate never looks better than it is. */
export const floored = (value: number) => oneDecimal.format(Math.floor(value * 10) / 10);
export const nines = (value: number) => t('{value} nines', { value: floored(value) });
