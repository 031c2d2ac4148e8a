// Keeps headers, which may contain secrets, from crossing a public network in plain text.
import { fail } from './errors.js'
import type { Endpoint } from './http.js'

/** The part of Node.js that resolves names. Browsers have none. */
interface Runtime {
  process?: { getBuiltinModule?(id: string): { lookup(host: string, options: object): Promise<{ address: string }[]> } }
}

const PRIVATE_V4 = /^(0\.0|(10|127)\.\d+|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])|169\.254|172\.(1[6-9]|2\d|3[01])|192\.168)(\.\d+){2}$/
const PRIVATE_V6 = /^(::1?$|f[cd]\w\w:|fe[89ab]\w:)/
const PRIVATE_NAME = /^[\w-]+$|\.(localhost|local|internal)$/

/** Throws if the headers would go to a public host without TLS. If names can't be resolved, it judges by the name. */
export async function checkRoute({ url, headers, allowPlainText }: Endpoint): Promise<void> {
  if (url.protocol === 'https:' || allowPlainText || Object.keys(headers).every((name) => /^user-agent$/i.test(name))) return
  const host = url.hostname.replace(/[[\]]/g, '')
  const dns = (globalThis as Runtime).process?.getBuiltinModule?.('node:dns/promises')
  const addresses = await dns?.lookup(host, { all: true }) ?? [{ address: host }]
  if (addresses.every(({ address }) => [PRIVATE_V4, PRIVATE_V6, PRIVATE_NAME].some((pattern) => pattern.test(address)))) return
  fail('usage', 'the headers would cross a public network in plain text: use an https URL, or set allowPlainText')
}
