export { Console } from './Console';
export { HealthLink } from './health/HealthLink';
