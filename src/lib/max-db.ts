/** The databases 0 to 15, which Redis has by default. Every keyspace begins at one of them. */
export const DEFAULT_DATABASES = 16;

/** The highest database number. The setting `databases` extends a strong keyspace up to it. */
export const MAX_DB = 255;
