/** The only source of randomness for code outside `io/`. */
export interface Random {
  /** A uniform integer in [0, 2^32). */
  uint32(): number;
}
