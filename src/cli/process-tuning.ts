/** How to start the process of a node. `npm start` and the image repeat these values. */

/**
 * A small young generation, because V8 never shrinks it and Coterie gains nothing from a large one (decision 0014).
 * V8's thread pool is sized to the machine (0) instead of four (decision 0016).
 */
export const NODE_FLAGS = ['--max-semi-space-size=16', '--v8-pool-size=0'] as const;

/** glibc gives each allocation of 1 MiB its own mapping, so that a store's freed pages return to the OS (decision 0014). */
export const NODE_ENVIRONMENT = { MALLOC_MMAP_THRESHOLD_: '1048576' } as const;
