/** The only source of time for code outside `io/`. */
export interface Clock {
  /** Wall time in milliseconds since the Unix epoch. It may jump and may be wrong. */
  wallMs(): number;
  /** Milliseconds since an arbitrary instant. Never goes backwards; use it for deadlines. */
  monotonicMs(): number;
}
