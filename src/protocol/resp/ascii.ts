/** The bytes with a meaning in RESP2 (Redis serialization protocol specification, "RESP protocol description"). */
export const CR = 0x0d;
export const LF = 0x0a;
export const ZERO = 0x30;
export const NINE = 0x39;
export const MINUS = 0x2d;
export const PLUS = 0x2b;
export const COLON = 0x3a;
export const DOLLAR = 0x24;
export const STAR = 0x2a;
