import { GossipPriceError, HALTED, fail, malformed, quote } from './errors.js'
import { MAX_LENGTH } from './parse.js'

/** Yields a response body in chunks. `timeout` returns the milliseconds allowed for the next wait. */
export async function* get(url: URL, headers: HeadersInit, timeout: () => number, signal?: AbortSignal): AsyncGenerator<string> {
  const controller = new AbortController()
  const abort = (): void => controller.abort()
  async function bounded<T>(step: () => Promise<T>): Promise<T> {
    const ms = timeout()
    const timer = setTimeout(abort, Math.max(ms, 0))
    try {
      if (ms <= 0 || signal?.aborted) abort()
      controller.signal.throwIfAborted()
      return await step()
    } catch (error) {
      signal?.throwIfAborted()
      const reason = controller.signal.aborted ? 'timed out' : `failed (${String((error as Error).cause ?? error)})`
      fail('connection', `the request to ${url.href} ${reason}: check the URL, the node and, for browsers, GP_APIORIGINS`)
    } finally {
      clearTimeout(timer)
    }
  }
  async function* chunks(response: Response): AsyncGenerator<string> {
    const reader = response.body?.getReader()
    const decoder = new TextDecoder()
    while (reader) {
      const { done, value } = await bounded(() => reader.read())
      if (done) return
      yield decoder.decode(value, { stream: true })
    }
  }

  signal?.addEventListener('abort', abort)
  try {
    // Cloudflare Workers reject redirect: 'error'. With 'manual', browsers hide the redirect's status.
    const response = await bounded(() => fetch(url, { headers, redirect: 'manual', signal: controller.signal }))
    if (response.type === 'opaqueredirect' || [301, 302, 303, 307, 308].includes(response.status)) {
      fail('connection', `${url.href} redirects, and the client doesn't follow redirects: use the final URL`)
    }
    if (!response.ok) {
      const body = await readAll(chunks(response)).catch(() => '')
      signal?.throwIfAborted()
      const detail = quote(/"detail":"((?:[^"\\]|\\.)*)"/.exec(body)?.[1] ?? response.statusText)
      let fix = isTemporary(response.status) ? 'retry or use another node' : 'check the URL and the pair'
      if (response.status === 404 && detail.includes(' is halted')) fix = HALTED
      throw new GossipPriceError('http', `${url.href} returned ${response.status} ${detail}: ${fix}`, response.status)
    }
    yield* chunks(response)
  } finally {
    signal?.removeEventListener('abort', abort)
    abort() // closes the connection if the body is unfinished
  }
}

export const isTemporary = (status: number): boolean => status >= 500 || status === 408 || status === 429

export async function readAll(chunks: AsyncIterable<string>): Promise<string> {
  let text = ''
  for await (const chunk of chunks) {
    text += chunk
    if (text.length > MAX_LENGTH) malformed('the response is longer than 64 KiB')
  }
  return text
}

/** Parses Server-Sent Events with LF or CRLF line endings. A keepalive is an event with only an ID. */
export async function* events(chunks: AsyncIterable<string>): AsyncGenerator<Map<string, string>> {
  let rest = ''
  for await (const chunk of chunks) {
    const blocks = (rest + chunk).split(/\r?\n\r?\n/)
    if (blocks.some((block) => block.length > MAX_LENGTH)) malformed('an event is longer than 64 KiB')
    rest = blocks.pop() ?? ''
    for (const block of blocks) {
      const event = new Map<string, string>()
      for (const [, name = '', value = ''] of block.matchAll(/(?:^|\n)(id|event|data): ?([^\r\n]*)/g)) {
        event.set(name, name === 'data' && event.has(name) ? `${event.get(name)}\n${value}` : value)
      }
      yield event
    }
  }
}

/** Waits for `ms`, or until the signal aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(wake, signal?.aborted ? 0 : Math.max(ms, 0))
    signal?.addEventListener('abort', wake)
    function wake(): void {
      clearTimeout(timer)
      signal?.removeEventListener('abort', wake)
      resolve()
    }
  })
}
