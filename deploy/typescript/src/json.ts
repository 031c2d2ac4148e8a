/**
 * Lets JSON.stringify write an object's bigint fields, as decimal strings. The method isn't enumerable or part of the
 * type, so the object still equals its copies, and a literal can stand in for it.
 */
export function withToJSON<T extends object>(value: T): T {
  return Object.defineProperty(value, 'toJSON', { value: toJSON, writable: true, configurable: true })
}

function toJSON(this: object): object {
  const fields: [string, unknown][] = Object.entries(this)
  return Object.fromEntries(fields.map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]))
}
