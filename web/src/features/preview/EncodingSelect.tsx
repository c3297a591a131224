import { t } from '../../lib/i18n';
import { Select } from '../../ui';

const ENCODINGS = [
  ...['utf-8', 'utf-16le', 'utf-16be'],
  ...Array.from({ length: 9 }, (_, index) => `windows-${1250 + index}`),
  ...['windows-874', 'iso-8859-2', 'iso-8859-15', 'koi8-r', 'macintosh'],
  ...['gb18030', 'big5', 'shift_jis', 'euc-jp', 'euc-kr'],
];

export function encodingName(encoding: string): string {
  return encoding === 'gb18030' ? 'GBK / GB18030' : encoding.toUpperCase();
}

interface Props {
  value: string;
  onChange: (encoding: string) => void;
  isDisabled?: boolean;
}

export function EncodingSelect(props: Props) {
  const options = [...new Set([...ENCODINGS, props.value])].map((value) => ({
    value,
    label: encodingName(value),
  }));
  return <Select {...props} label={t('Text encoding')} hideLabel options={options} />;
}
