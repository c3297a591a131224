import { LoaderCircle, type LucideIcon } from 'lucide-react';
import type { ReactNode, Ref } from 'react';
import { Button as AriaButton, Link, type ButtonProps as AriaButtonProps } from 'react-aria-components';

type Variant = 'primary' | 'secondary' | 'ghost' | 'danger';

interface Look {
  variant?: Variant;
  icon?: LucideIcon;
  className?: string;
  children?: ReactNode;
}

export type ButtonProps = Omit<AriaButtonProps, keyof Look> & Look & { ref?: Ref<HTMLButtonElement> };

export function Spinner({ size = 18 }: { size?: number }) {
  return <LoaderCircle className="spinner" size={size} aria-hidden />;
}

export function Button({
  variant = 'secondary',
  icon: Icon,
  className = '',
  children,
  ...props
}: ButtonProps) {
  return (
    <AriaButton {...props} className={`button button-${variant} ${className}`}>
      {props.isPending ? <Spinner /> : Icon && <Icon size={18} aria-hidden />}
      {children}
    </AriaButton>
  );
}

/** A button with only an icon. `label` is its accessible name and its tooltip. */
export function IconButton({
  label,
  variant = 'ghost',
  className = '',
  ...props
}: Omit<ButtonProps, 'children' | 'ref'> & { label: string; icon: LucideIcon }) {
  return (
    <Button
      {...props}
      variant={variant}
      className={`button-icon ${className}`}
      aria-label={label}
      // React Aria does not pass `title` through.
      ref={(element) => element?.setAttribute('title', label)}
    />
  );
}

/** A link that looks like a button. */
export function LinkButton({
  variant = 'secondary',
  icon: Icon,
  className = '',
  children,
  ...props
}: Look & { href: string; download?: string; target?: string }) {
  return (
    <Link {...props} className={`button button-${variant} ${className}`}>
      {Icon && <Icon size={18} aria-hidden />}
      {children}
    </Link>
  );
}
