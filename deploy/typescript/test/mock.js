// A mock node and a clock that the tests control.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Client } from '../dist/index.js'
import { network, now, roster } from './cases.js'

export const options = { maxAgeMs: 60_000, retryMs: 10 }
export const limit = { timeout: 30_000 }
export const json = (body, status = 200) => (response) => response.writeHead(status).end(JSON.stringify(body))
export const LATEST = '/v1/prices/latest?pair='

/** Each request takes its URL's next handler in `routes`, and the last one repeats. Other streams send what is pushed. */
export async function mockNode(t, routes = {}, clientOptions = {}) {
  const node = { now, routes, requests: [], hasDefaultStream: true }
  t.mock.method(Date, 'now', () => node.now)
  const server = createServer((request, response) => {
    node.requests.push(request)
    const handlers = routes[request.url]
    if (handlers) return (handlers.length > 1 ? handlers.shift() : handlers[0])(response)
    if (!node.hasDefaultStream || !request.url.startsWith('/v1/stream')) return json({ detail: 'no price yet' }, 404)(response)
    response.write('id: 0\n\n')
    node.push = (...rows) => response.write(rows.map((row) => `event: stored\ndata: ${JSON.stringify(row)}\n\n`).join(''))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    server.closeAllConnections()
  })
  node.url = `http://127.0.0.1:${server.address().port}`
  node.client = new Client({ url: node.url, network, roster, ...clientOptions })
  return node
}

export async function collect(iterable) {
  const values = []
  for await (const value of iterable) values.push(value)
  return values
}
