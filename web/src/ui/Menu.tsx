import { Check, type LucideIcon } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import {
  Menu as AriaMenu,
  MenuItem as AriaMenuItem,
  Header,
  MenuSection,
  MenuTrigger,
  Popover,
  Separator,
  type MenuItemProps as AriaMenuItemProps,
  type PopoverProps,
} from 'react-aria-components';
import { useBack } from '../lib/back';
import { Name } from './Name';

interface MenuProps {
  /** A Button or IconButton. It also names the menu. */
  trigger: ReactNode;
  placement?: PopoverProps['placement'];
  children: ReactNode;
}

export function Menu({ trigger, placement = 'bottom end', children }: MenuProps) {
  const [isOpen, setOpen] = useState(false);
  useBack(() => setOpen(false), isOpen);
  return (
    <MenuTrigger isOpen={isOpen} onOpenChange={setOpen}>
      {trigger}
      <Popover className="popover" placement={placement} offset={4}>
        <AriaMenu className="menu">{children}</AriaMenu>
      </Popover>
    </MenuTrigger>
  );
}

interface MenuItemProps extends Omit<AriaMenuItemProps, 'children' | 'className'> {
  icon?: LucideIcon;
  danger?: boolean;
  shortcut?: string;
  children: string;
}

export function MenuItem({ icon: Icon, danger, shortcut, children, ...props }: MenuItemProps) {
  return (
    <AriaMenuItem {...props} textValue={children} className={`menu-item ${danger ? 'menu-item-danger' : ''}`}>
      {({ isSelected }) => (
        <>
          {Icon && <Icon size={17} aria-hidden />}
          <Name className="grow">{children}</Name>
          {shortcut && (
            <kbd className="desktop-only" aria-hidden>
              {shortcut}
            </kbd>
          )}
          {isSelected && <Check size={16} aria-hidden />}
        </>
      )}
    </AriaMenuItem>
  );
}

export function MenuSeparator() {
  return <Separator className="menu-separator" />;
}

interface MenuChoiceProps<T extends string> {
  label: string;
  value: T;
  options: readonly { value: T; label: string; icon?: LucideIcon }[];
  onChange: (value: T) => void;
}

/** A group of menu items of which one is checked. */
export function MenuChoice<T extends string>({ label, value, options, onChange }: MenuChoiceProps<T>) {
  return (
    <MenuSection selectionMode="single" selectedKeys={[value]}>
      <Header className="menu-heading">{label}</Header>
      {options.map((option) => (
        <MenuItem
          key={option.value}
          id={option.value}
          icon={option.icon}
          onAction={() => onChange(option.value)}
        >
          {option.label}
        </MenuItem>
      ))}
    </MenuSection>
  );
}
