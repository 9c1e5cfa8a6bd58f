/**
 * Counts this process's work, so that an event-loop iteration can be bounded, and tested, without a clock. One unit is
 * roughly one random memory access: a key lookup, a record visit, an allocation or a few elements. Only differences are
 * meaningful. They vary between replicas, so no command's result may depend on them.
 */
export const workMeter = { units: 0 };

/** A client's work budget per event-loop iteration: about 10 ms. */
export const MAX_CLIENT_UNITS_PER_ITERATION = 20_000;
