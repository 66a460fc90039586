// The module that `cargo xtask web` makes of the crate dhlrs-web, which describes each item.

export default function init(options?: { module_or_path: string | URL | Uint8Array }): Promise<unknown>;

export function read_invitation(text: string): string;

export function sign_token(seed: Uint8Array, token: string): string;

export interface Instruction {
  kind: string;
  id: number;
  key: string;
  text: string;
  bytes: Uint8Array<ArrayBuffer>;
  free(): void;
}

export class Driver {
  static start(settings: string, entropy: Uint8Array): Driver;
  set_time(wallMs: number, monotonicMs: number): void;
  connected(link: number): void;
  received(link: number, frame: Uint8Array): void;
  disconnected(link: number): void;
  shut_down(): void;
  found(value: Uint8Array): void;
  done(job: number): void;
  failed(job: number, isFull: boolean, message: string): void;
  call(id: number, json: string, content: Uint8Array): void;
  run(): number | undefined;
  next_instruction(): Instruction | undefined;
  free(): void;
}
