/** The class that `subarray` instantiates. Unlike `Buffer` itself, it takes the arguments of a typed array. */
const View = Reflect.get(Buffer, Symbol.species) as new (memory: ArrayBufferLike, at: number, length: number) => Buffer;

/** `Buffer.from(memory, byteOffset, length)`, in about half the time of that or of `subarray`. */
export function bufferView(memory: ArrayBufferLike, byteOffset: number, length: number): Buffer {
  return new View(memory, byteOffset, length);
}
